import { useEffect, useState } from "preact/hooks";
import { request } from "./request";

export type Read<T> = { value?: T; error?: unknown };

/** The outcome of load for a subject. A new version loads again, and the old outcome stays meanwhile. */
export function useLoad<T>(subject: string | undefined, load: (signal: AbortSignal) => Promise<T>, version?: unknown): Read<T> {
  const [outcome, setOutcome] = useState<Read<T> & { subject?: string }>({});
  useEffect(() => {
    if (subject === undefined) return undefined;
    const outdated = new AbortController();
    const keep = (read: Read<T>) => outdated.signal.aborted || setOutcome({ ...read, subject });
    load(outdated.signal).then(
      (value) => keep({ value }),
      (error: unknown) => keep({ error }),
    );
    return () => outdated.abort();
  }, [subject, version]);
  return outcome.subject === subject ? outcome : {};
}

export const useRead = <T>(path: string | undefined, version?: unknown): Read<T> => useLoad(path, (signal) => request<T>(path!, { signal }), version);

/** Something that a click does, with its progress and its failure. */
export function useAction(): { busy: boolean; error: unknown; run: (action: () => Promise<unknown>) => void } {
  const [state, setState] = useState<{ busy: boolean; error: unknown }>({ busy: false, error: undefined });
  const run = (action: () => Promise<unknown>) => {
    if (state.busy) return;
    setState({ busy: true, error: undefined });
    action().then(
      () => setState({ busy: false, error: undefined }),
      (error: unknown) => setState({ busy: false, error }),
    );
  };
  return { ...state, run };
}
