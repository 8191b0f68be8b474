export const erasedSource: (url: URL | string, source?: string) => string;
