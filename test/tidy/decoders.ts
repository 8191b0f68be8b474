/** Which source files read what comes from outside, and which of them the fuzzer reaches. */
import { globSync, readFileSync } from 'node:fs';
import { importsOf, sourceFiles } from './floors.ts';

/** Words of a file that takes bytes, text or values of another's making apart. */
const marks =
  /\bchecker\(|\bCompile\(|\bcodec<|\bJSON\.parse\(|\bexport const (?:parse|decode|read|detect|inspect)[A-Z]\w* =/;

export const decoderFiles = (): string[] =>
  sourceFiles().filter((file) => !file.startsWith('cli/') && marks.test(readFileSync(file, 'utf8')));

/** Imported by a file of `test/fuzz/`, by itself. */
export const fuzzedFiles = (): ReadonlySet<string> =>
  new Set(globSync('test/fuzz/**/*.ts').flatMap((file) => importsOf(file).map(({ to }) => to)));

/** The others, and what reaches them, or why nothing need. */
export const elsewhere: Readonly<Record<string, string>> = {
  'agent/base/atomic-file.ts': 'gives bytes as they are',
  'agent/chunk/gc/debt.ts': 'own store only',
  'agent/chunk/limits.ts': 'a name that begins so',
  'agent/chunk/repair/scrub.ts': 'own store only',
  'agent/chunk/stripe/coding.ts': 'target "fragments"',
  'agent/cluster/settings/config-file.ts': 'target "config.json"',
  'agent/cluster/settings/json-file.ts': 'target "config.json"',
  'agent/cluster/settings/open-settings.ts': 'JSON that is checked like config.json, and ignored if wrong',
  'agent/cluster/settings/replica.ts': 'one schema over the message and the file',
  'agent/cluster/upkeep.ts': 'one schema over the answer of a host',
  'agent/compose/watermark.ts': 'targets "watermark" and "watermark book"',
  'agent/compute/disk/image-devices.ts': 'one schema over the JSON of an image property',
  'agent/compute/host/claims.ts': 'own store only',
  'agent/hypervisor/console-log.ts': 'gives bytes as they are',
  'agent/hypervisor/qemu/boot.ts': 'gives bytes as they are',
  'agent/hypervisor/local/files.ts': 'own store only',
  'agent/hypervisor/qemu/definition.ts': 'own store only',
  'agent/hypervisor/esx/datastore.ts': 'gives bytes as they are',
  'agent/hypervisor/esx/inventory.ts': 'after target "vSphere answer"',
  'agent/hypervisor/remote/https.ts': 'gives bytes as they are',
  'agent/hypervisor/remote/machine-records.ts': 'own store only',
  'agent/http/body.ts': 'target "json body" and the routes behind it',
  'agent/http/tls/cluster-certificate.ts': 'own file only, and issued again if it is damaged',
  'agent/identity/api/assignment.ts': 'words of a query, one comparison each',
  'agent/identity/api/credential.ts': 'after keyPairOf of credentials.ts, which is fuzzed',
  'agent/identity/grants.ts': 'own rows only',
  'agent/image/inspect-qcow2.ts': 'target "image head", through detect',
  'agent/image/inspect-vmdk.ts': 'target "image head", through detect',
  'agent/journal/limits.ts': 'a name that begins so',
  'agent/journal/merge.ts': 'reads through log.ts',
  'agent/membership/card-index.ts': 'target "rpc membership" and the schemas of membership.ts',
  'agent/membership/migrations.ts': 'decodes through codec.ts',
  'agent/table/wide/list-groups.ts': 'one schema each over a request and an answer',
  'agent/network/address/ip.ts': 'seeded property tests in test/network/address.test.ts',
  'agent/network/address/mac.ts': 'seeded property tests in test/network/address.test.ts',
  'agent/network/address/routes.ts': 'parses through ip.ts',
  'agent/network/api/views.ts': 'own rows only',
  'agent/network/fabric/state.ts': 'own store only',
  'agent/network/fabric/system/entries.ts': 'JSON output of iproute2',
  'agent/network/fabric/system/links.ts': 'JSON output of iproute2',
  'agent/network/fabric/system/probe.ts': 'JSON output of iproute2',
  'agent/network/resources/rule-match.ts': 'fields that a schema has checked; addresses through ip.ts',
  'agent/object/access-log/spool.ts': 'own store only',
  'agent/object/bucket-policy/condition.ts': 'target "s3 policy"',
  'agent/object/swift/ask.ts': 'words of a query, one comparison each',
  'agent/panel/page/call.ts': "the panel's own page",
  'agent/http/check-answer.ts': 'own answers, in tests only',
  'proto/client/client.ts': "the cloud's answers, in its clients",
  'proto/client/error-message.ts': 'seeded property test in test/client/client.test.ts',
  'agent/panel/page/session.ts': "the panel's own page",
  'agent/peer/transport/gossip.ts': 'target "codec"; what it carries by topic',
  'agent/peer/roster/hello.ts': 'targets "hello" and "hello answer"',
  'agent/peer/join/join-channel.ts': 'targets "frame reader" and "codec"',
  'agent/peer/join/join-host.ts': 'targets "join request" and "join proof"',
  'agent/peer/join/join-search.ts': 'an option, read by parseHostPort and the multiaddr library',
  'agent/register/change.ts': 'a name that begins so',
  'agent/volume/resources/create-volume.ts': 'one string from the JSON of an image property',
  'agent/disk/export/exports.ts': 'own store only',
  'agent/disk/export/follower.ts': 'a name that begins so',
  'agent/disk/image/base-images.ts': 'own packs only, after their checksums',
  'agent/disk/map/node.ts': 'own packs only, after their checksums',
  'agent/ring/layout-chain.ts': 'target "rpc layout.register"',
  'agent/ring/layout-spread.ts': 'targets "rpc layout.push" and "gossip layout"',
  'agent/ring/wish-book.ts': 'target "rpc layout.wish"',
  'agent/store/write-ahead-log.ts': 'target "segment of the log"',
  'agent/table/gc/cutoff.ts': 'own store only',
  'agent/table/recovery/life-notes.ts': 'own store only',
  'agent/table/quorum/outbox.ts': 'target "answer batch"',
  'agent/table/rows/pages.ts': 'target "answer range"',
  'agent/table/rows/read-row.ts': 'a name that begins so',
  'agent/table/registers/registers.ts': 'rows of the tables: target "table row"',
  'agent/table/rows/rows.ts': 'rows of the tables: target "table row"',
  'agent/table/quorum/serve.ts': 'target "rpc table.ask"',
  'agent/volume/backup/portable-record.ts': 'JSON with one schema over it',
};
