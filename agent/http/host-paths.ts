/**
 * Takes hosts' paths out of messages on their way to tenants. The agent's log keeps them. A message may come from another
 * host or from a program such as QEMU, so paths are known by their form and not by this host's settings.
 */
import { asShoalError, ShoalError } from '../../proto/error.ts';

const mark = '[host path]';

/** An absolute path: in quotes, where it may have spaces, or bare. The path of a URL follows a host name, and is neither. */
const absolutePath =
  /(?<=")\/[^"\n]+(?=")|(?<=')\/[^'\n]+(?=')|(?<=^|[\s=:,([{`‘"']|file:\/\/)\/[\p{L}_.][^\s"'`’,:;)\]}]*(?<!\.)/gu;

const guestDevice = /^\/dev\/(?:[hsv]d|xvd)[a-z]+\d*$/;
/** Below a folder of the system, or within a data directory anywhere. */
const typicalOfHosts =
  /^\/(?:etc|home|media|mnt|opt|proc|root|run|srv|sys|tmp|usr|var)\/|.\/(?:machines[\w-]*|rows|chunks|journal|disk-\w+|image-\w+)(?:\/|$)/;

/** For a fault of the cloud, where any path is taken for a host's. */
export const hideHostPaths = (text: string): string =>
  text.replace(absolutePath, (path) => (guestDevice.test(path) ? path : mark));

/**
 * As `asShoalError`, for a tenant's eyes. A refusal mostly quotes the caller's own paths, such as object names and JSON
 * pointers, so it loses only those that are typical of hosts and are not in the path of the request.
 */
export const asTenantError = (thrown: unknown, requestPath = ''): ShoalError => {
  const error = asShoalError(thrown);
  const isFault = error.status >= 500 && error.code !== 'NOT_IMPLEMENTED';
  const hide = (text: string): string =>
    isFault
      ? hideHostPaths(text)
      : text.replace(absolutePath, (path) =>
          typicalOfHosts.test(path) && !requestPath.includes(path) ? mark : path,
        );
  const message = hide(error.message);
  if (message === error.message) return error;
  const details = Object.entries(error.details).map(([name, value]) => [
    name,
    typeof value === 'string' ? hide(value) : value,
  ]);
  return new ShoalError(error.code, message, { details: Object.fromEntries(details), cause: error });
};
