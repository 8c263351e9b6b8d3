/** Keeps a spreadsheet from running a cell as a formula. That includes the part after a semicolon, where some locales begin a new cell. */
const asText = (cell: string): string => cell.replace(/\p{Cc}+/gu, " ").replace(/(^|;)(?=[ "]*[=+\-@＝＋－＠])/g, "$1'");

const quoted = (cell: string): string => (/[",]|^ /.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell);

/** RFC 4180, with the byte order mark that Excel needs to read UTF-8. */
export const csvOf = (rows: string[][]): string => `\uFEFF${rows.map((row) => `${row.map(asText).map(quoted).join(",")}\r\n`).join("")}`;
