// Finds the comments and literals of a query by the server's rules (jettra-client/src/syntax.rs). The page sends a query whole, but
// it must not take words in comments or strings for code when it asks for confirmation or explains a query.

const COMMENT = /\/\*[^]*?(?:\*\/|$)|(?:--|\/\/|#)[^\r\n]*/y;
const SQL_LITERAL = /'[^']*'?|"[^"]*"?|`[^`]*`?/y;
const JAVASCRIPT_LITERAL = /(['"`])(?:\\[^]|(?!\1)[^\\])*\1?/y;
const REGEX = /\/(?:\\[^]|\[(?:\\[^]|[^\]\\\n])*\]|[^/\\[\n])*\/?/y;
const OTHER = /\s+|[\p{L}\p{N}_$]+|[^]/uy;

/**
 * A query of the same length in which comments are spaces and, unless `keepsNames`, literals contain only spaces.
 * @param {string} text
 * @param {boolean} [keepsNames] Keep literals that may be collection names: all but SQL's single-quoted strings.
 * @returns {string}
 */
export function codeOf(text, keepsNames = false) {
  let [code, previous, isJavaScript] = ["", "", false];
  /** @type {(pattern: RegExp) => string | undefined} */
  const match = (pattern) => {
    pattern.lastIndex = code.length;
    return pattern.exec(text)?.[0];
  };
  /** @type {(part: string) => string} */
  const blank = (part) => part.replace(/[^\n]/g, " ");
  while (code.length < text.length) {
    const comment = match(COMMENT);
    if (comment) {
      code += blank(comment);
      continue;
    }
    /** @type {string | undefined} */
    const literal = match(isJavaScript ? JAVASCRIPT_LITERAL : SQL_LITERAL) ?? (isJavaScript && /^[:,([]$/.test(previous) ? match(REGEX) : undefined);
    /** @type {string} */
    const token = literal ?? match(OTHER) ?? "";
    const isHidden = literal && literal.length > 2 && (!keepsNames || (!isJavaScript && literal[0] === "'"));
    code += isHidden ? token[0] + blank(token.slice(1, -1)) + token[0] : token;
    if (!token.trim()) continue;
    isJavaScript ||= (previous === "" && /^db$/i.test(token)) || (/^(?:|doc|pipeline)$/i.test(previous) && /^[[{]$/.test(token));
    previous = token;
  }
  return code;
}
