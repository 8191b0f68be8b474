/** Counts Tempest's results. Only a success is a pass, and a listed test without a result counts as skipped. */

/** Without the attributes in brackets, which differ between releases. */
const nameOf = (id) => id.replace(/\[.*/, '');

export const countResults = (results, listed) => {
  const seen = new Set(results.map(([id]) => nameOf(id)));
  const absent = listed.filter((id) => !seen.has(nameOf(id))).map((id) => [id, 'skip']);
  // A class that skips itself is reported as one entry. Where its tests are listed, they are counted in its place.
  const isCountedTwice = ([id, status]) =>
    listed.length > 0 && status === 'skip' && id.startsWith('setUpClass');
  const {
    passed = [],
    failed = [],
    skipped = [],
  } = Object.groupBy([...results.filter((result) => !isCountedTwice(result)), ...absent], ([, status]) =>
    status === 'success' ? 'passed' : status === 'skip' ? 'skipped' : 'failed',
  );
  return {
    isPassed: passed.length > 0 && failed.length === 0 && (listed.length === 0 || skipped.length === 0),
    lines: [
      ...skipped.map(([id]) => `skipped ${nameOf(id)}`).sort(),
      ...failed.map(([id]) => `failed ${nameOf(id)}`).sort(),
      `tempest: ${passed.length} passed, ${failed.length} failed, ${skipped.length} skipped`,
    ],
  };
};
