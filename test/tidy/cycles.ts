/** Import cycles, each as `a -> b -> a`, found by depth-first search. */
export const cyclesIn = (imports: readonly { from: string; to: string }[]): string[] => {
  const importsByFile = Map.groupBy(imports, ({ from }) => from);
  const visited = new Set<string>();
  const visit = (file: string, path: string[]): string[] => {
    if (path.includes(file)) return [[...path.slice(path.indexOf(file)), file].join(' -> ')];
    if (visited.has(file)) return [];
    visited.add(file);
    return (importsByFile.get(file) ?? []).flatMap(({ to }) => visit(to, [...path, file]));
  };
  return [...importsByFile.keys()].flatMap((file) => visit(file, []));
};
