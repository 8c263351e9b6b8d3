import { signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import { pause } from "./doors";
import { forbidden, request } from "./request";

const forbiddenRetryInterval = 30_000;

const tabVisible = signal(!document.hidden);
document.addEventListener("visibilitychange", () => (tabVisible.value = !document.hidden));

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

/**
 * Reads a path repeatedly, one request at a time, while the component is mounted and the browser tab is visible.
 * A new version reads at once. After an error, the last value is returned with the error.
 */
export function usePoll<T>(path: string, interval: (last: T | undefined) => number, version?: unknown): Read<T> {
  const [outcome, setOutcome] = useState<Read<T>>({});
  const visible = tabVisible.value;
  useEffect(() => {
    const stop = new AbortController();
    const poll = async () => {
      while (!stop.signal.aborted) {
        const read: Read<T> = await request<T>(path, { signal: stop.signal }).then(
          (value) => ({ value }),
          (error: unknown) => ({ error }),
        );
        if (stop.signal.aborted) return;
        setOutcome(({ value }) => ({ value, ...read }));
        await pause(forbidden(read.error) ? forbiddenRetryInterval : interval(read.value));
      }
    };
    if (visible) void poll();
    return () => stop.abort();
  }, [path, version, visible]);
  return outcome;
}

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
