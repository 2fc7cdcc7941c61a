// These characters are invisible, or change how their neighbours are drawn. Two different names
// could look the same with them, or a name could read backwards.
const HIDDEN = /([\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}])/u;

export interface Piece {
  text: string;
  /** Whether `text` is the code of a hidden character, such as "U+202E". */
  code: boolean;
}

/** Splits text at its hidden characters, and replaces each of them with its code. */
export function revealHidden(text: string): Piece[] {
  return text.split(HIDDEN).flatMap((part, position): Piece[] => {
    if (position % 2 === 0) {
      return part === "" ? [] : [{ text: part, code: false }];
    }
    const digits = (part.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
    return [{ text: `U+${digits}`, code: true }];
  });
}

/** The same for places that cannot contain elements, such as the title of the tab. */
export function toPlainText(text: string): string {
  return revealHidden(text)
    .map((piece) => (piece.code ? `[${piece.text}]` : piece.text))
    .join("");
}

/** Returns the readable spelling of a lock name, for responses that have only the escaped form. */
export function readableName(resource: string): string {
  try {
    return decodeURIComponent(resource).replace(/[%\p{Cc}]/gu, (character) =>
      encodeURIComponent(character).toLowerCase(),
    );
  } catch {
    // The key is not UTF-8.
    return resource;
  }
}

/**
 * Quotes one argument of a command. Characters that would not survive being shown and copied become
 * escapes in $'…', which bash and zsh understand.
 */
export function quoteForShell(word: string): string {
  if (/^[\w%+,./:@-][\w%+,./:=@-]*$/.test(word)) {
    return word;
  }
  const isFragile = (text: string) => HIDDEN.test(text) || /[^\S ]/.test(text);
  if (!isFragile(word)) {
    return `'${word.replaceAll("'", "'\\''")}'`;
  }
  const escape = (character: string) =>
    Array.from(
      new TextEncoder().encode(character),
      (byte) => `\\x${byte.toString(16).padStart(2, "0")}`,
    ).join("");
  const escaped = word.replace(/./gsu, (character) =>
    isFragile(character) || "'\\!".includes(character) ? escape(character) : character,
  );
  return `$'${escaped}'`;
}

export function utf8Length(text: string): number {
  return new TextEncoder().encode(text).length;
}
