/** RFC 2047 encoded words, in which S3 returns metadata that is not ASCII. */

/** 60 characters of base64, which keeps a word within the RFC's 75. */
const wordBytesMax = 45;

/** Printable ASCII stays as it is. No character is split between two words. */
export const encodeWords = (text: string): string => {
  if (/^[\t -~]*$/.test(text)) return text;
  const words = [''];
  for (const character of text) {
    if (Buffer.byteLength(words.at(-1) + character) > wordBytesMax) words.push('');
    words[words.length - 1] += character;
  }
  return words.map((word) => `=?UTF-8?B?${Buffer.from(word).toString('base64')}?=`).join(' ');
};
