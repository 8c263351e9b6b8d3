import { signal } from "@preact/signals";

export type Route = { path: string[]; query: URLSearchParams };
export type Query = Record<string, string | undefined>;

function current(): Route {
  const [path = "", query] = location.hash.replace(/^#\/?/, "").split("?");
  try {
    return { path: path.split("/").filter(Boolean).map(decodeURIComponent), query: new URLSearchParams(query) };
  } catch {
    return { path: [path], query: new URLSearchParams() };
  }
}

/** The page is named after the #, so that a member serves one file for all pages. */
export const route = signal(current());
addEventListener("hashchange", () => (route.value = current()));

/** Empty values are left out. */
export function queryOf(query: Query): string {
  const text = new URLSearchParams(Object.entries(query).filter((pair): pair is [string, string] => Boolean(pair[1]))).toString();
  return text && `?${text}`;
}

export const to = (path: (string | undefined)[], query: Query = {}): string =>
  `#/${path.map((part) => encodeURIComponent(part ?? "")).join("/")}${queryOf(query)}`;

/** The present page with other parameters. */
export const withQuery = (changes: Query): string => to(route.value.path, { ...Object.fromEntries(route.value.query), ...changes });
