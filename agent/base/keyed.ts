/** `{ [key]: value }`, but the type keeps the key. */
export const keyed = <Key extends string, Value>(key: Key, value: Value) =>
  ({ [key]: value }) as Record<Key, Value>;
