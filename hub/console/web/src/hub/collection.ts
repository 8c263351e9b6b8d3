import { signal } from "@preact/signals";
import type { Metadata } from "api-types";
import { t } from "../language";
import { door, led, pause, waitForLeader } from "./doors";
import { forbidden, Refusal, request, socket } from "./request";

type Item = { metadata: Metadata };
type Event<T> = { type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK" | "ERROR"; object: T };

/** Events are shown together at most this often, however many come. */
const showEvery = 100;
const retryAfter = 1000;
const askRightsAgainAfter = 30_000;
/** A watch without a word for so long is begun anew: a firewall may have dropped it. */
const quietFor = 120_000;

export const keyOf = ({ metadata }: Item): string => (metadata.namespace ? `${metadata.namespace}/${metadata.name}` : metadata.name);

/**
 * All objects of one kind that the person may read, kept current from the first use on.
 * Watches are WebSockets, because a browser opens only six plain connections to `tripodctl console`.
 * Versions are the same at every member, so a watch goes on at the next one without a new list.
 * Lists wait for a leader. Without one they would hang, and occupy the six connections that the Regions page needs.
 */
export class Collection<T extends Item> {
  readonly #shown = signal<ReadonlyMap<string, T> | undefined>(undefined);
  /** By the path that is followed. */
  readonly #parts = new Map<string, Map<string, T>>();
  readonly #failures = signal<ReadonlyMap<string, unknown>>(new Map());
  #started = false;
  #showing = false;

  /** Each path ends with ? or &. ofNamespace is the path for a team, which may not read the whole hub. */
  constructor(
    readonly path: string,
    readonly ofNamespace?: (namespace: string) => string,
  ) {}

  /** By NAMESPACE/NAME or NAME; undefined until the first answer. */
  get items(): ReadonlyMap<string, T> | undefined {
    if (!this.#started) {
      this.#started = true;
      void this.#start();
    }
    return this.#shown.value;
  }

  get all(): T[] {
    return [...(this.items?.values() ?? [])];
  }

  /** Why the items are missing or old. */
  get problem(): unknown {
    if (!led.value && !this.#shown.value)
      return new Error(t("This data cannot be read while the hub has no leader.", "Hub 没有主节点时无法读取此数据。"));
    return [...this.#failures.value.values()][0];
  }

  async #start() {
    await waitForLeader();
    const whole = this.path;
    const ofNamespace = this.ofNamespace;
    const own = ofNamespace && (await request(`${whole}limit=1`).then(() => false, forbidden)) ? await ownNamespaces() : [];
    for (const path of ofNamespace && own.length > 0 ? own.map(ofNamespace) : [whole]) void this.#follow(path);
  }

  async #follow(path: string) {
    for (let version: string | undefined; ;) {
      try {
        version ??= await this.#list(path);
        this.#note(path, undefined);
        const used = door.peek();
        version = await this.#watch(path, version);
        if (door.peek() === used) await pause(version ? showEvery : retryAfter);
      } catch (error) {
        const final = error instanceof Refusal && (error.status === 403 || error.status === 404);
        if (final) this.#replace(path, new Map());
        this.#note(path, error);
        await pause(final ? askRightsAgainAfter : retryAfter);
      }
    }
  }

  async #list(path: string): Promise<string> {
    await waitForLeader();
    const part = new Map<string, T>();
    for (let next = ""; ;) {
      type Page = { items: T[]; metadata: { resourceVersion: string; continue?: string } };
      const page = await request<Page>(`${path}limit=500&continue=${encodeURIComponent(next)}`);
      for (const item of page.items) put(part, item);
      next = page.metadata.continue ?? "";
      if (!next) {
        this.#replace(path, part);
        return page.metadata.resourceVersion;
      }
    }
  }

  /** Ends with the version to go on from, or with none where only a list can tell what is wrong. */
  #watch(path: string, version: string): Promise<string | undefined> {
    const [part, left] = [this.#parts.get(path)!, door.peek().left];
    const watch = socket(`${path}watch=true&allowWatchBookmarks=true&resourceVersion=${version}`, ["binary.k8s.io"]);
    return new Promise((resolve) => {
      let opened = false;
      const end = (resumable: boolean) => {
        watch.onmessage = watch.onclose = null;
        watch.close();
        clearTimeout(quiet);
        left.removeEventListener("abort", resume);
        resolve(resumable ? version : undefined);
      };
      const resume = () => end(true);
      let quiet = setTimeout(resume, quietFor);
      left.addEventListener("abort", resume);
      watch.onopen = () => (opened = true);
      watch.onclose = () => (opened ? resume() : setTimeout(() => end(false), retryAfter)); // the page may be about to leave this member
      watch.onmessage = ({ data }: MessageEvent<string>) => {
        const { type, object } = JSON.parse(data) as Event<T>;
        if (type === "ERROR") return end(false);
        clearTimeout(quiet);
        [quiet, version] = [setTimeout(resume, quietFor), object.metadata.resourceVersion];
        if (type === "BOOKMARK") return;
        if (type === "DELETED") part.delete(keyOf(object));
        else put(part, object);
        this.#show();
      };
    });
  }

  #replace(path: string, part: Map<string, T>) {
    this.#parts.set(path, part);
    this.#show();
  }

  #note(path: string, error: unknown) {
    const failures = new Map(this.#failures.peek());
    if (error) failures.set(path, error);
    if (error || failures.delete(path)) this.#failures.value = failures;
  }

  #show() {
    if (this.#showing) return;
    this.#showing = true;
    setTimeout(() => {
      this.#showing = false;
      this.#shown.value = new Map([...this.#parts.values()].flatMap((part) => [...part]));
    }, showEvery);
  }
}

function put<T extends Item>(part: Map<string, T>, item: T) {
  item.metadata.managedFields = undefined;
  part.set(keyOf(item), item);
}

export const ownNamespaces = () =>
  request<{ namespaces?: string[] | null }>("/access/own").then(
    (own) => own.namespaces ?? [],
    () => [],
  );
