/** Where the agent and the CLI find the admin socket: `admin/api.sock` in the data directory. */

export const adminSocketFolder = 'admin';

/**
 * The socket's address, given an open descriptor of its folder. An address holds only 107 bytes, and the path of
 * a data directory may be longer.
 */
export const adminSocketPath = (folderDescriptor: number): string =>
  `/proc/self/fd/${folderDescriptor}/api.sock`;
