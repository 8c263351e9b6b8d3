import { signal } from "@preact/signals";
import { t } from "../language";
import { door, pause } from "./doors";

export const tripod = "/apis/tripod.dev/v1alpha1";

/** The person's token, or the key of `tripodctl console`. */
export const bearer = signal<string | undefined>(undefined);
/** Is told of a bearer that was answered with 401, and says whether asking again may help. The login sets it. */
export const onRefusedBearer = { mend: async (_refused: string | undefined) => false };

const answerWithin = 20_000;
const repeatFor = 15_000;
const repeatAfter = 300;

/** The hub's own no, with its words. */
export class Refusal extends Error {
  constructor(
    readonly status: number,
    message: string,
    readonly causes: { reason?: string; message?: string }[] = [],
  ) {
    super(message);
  }
}

export const forbidden = (error: unknown): boolean => error instanceof Refusal && error.status === 403;

export type Options = {
  /** POST if there is a body, and else GET. */
  method?: "PATCH";
  body?: unknown;
  /** Set for a write that must not be sent twice. */
  once?: boolean;
  /** Asks this member and no other. */
  prefix?: string;
  signal?: AbortSignal;
};

/** One attempt, which lasts until options.signal ends it. */
export async function send(path: string, options: Options): Promise<Response> {
  const [token, headers] = [bearer.peek(), new Headers()];
  if (token) headers.set("Authorization", `Bearer ${token}`);
  const patchType = Array.isArray(options.body) ? "application/json-patch+json" : "application/merge-patch+json";
  if (options.body) headers.set("Content-Type", options.method === "PATCH" ? patchType : "application/json");
  const response = await fetch((options.prefix ?? door.peek().prefix) + path, {
    method: options.method ?? (options.body ? "POST" : "GET"),
    body: options.body ? JSON.stringify(options.body) : null,
    headers,
    credentials: "omit",
    signal: options.signal ?? null,
  });
  if (response.ok) return response;

  throw refusalOf(response.status, await response.text());
}

function refusalOf(status: number, text: string): Refusal {
  try {
    // The details are a list in the errors of /v1, and an object in those of the Kubernetes API.
    const body = JSON.parse(text) as { message?: string; details?: Refusal["causes"] | { causes?: Refusal["causes"] } };
    return new Refusal(status, body.message ?? text, Array.isArray(body.details) ? body.details : body.details?.causes);
  } catch {
    return new Refusal(status, text.trim() || `HTTP ${status}`);
  }
}

/** Asks for JSON, and again, also at another member, while the answer may be another one then. */
export async function request<T>(path: string, options: Options = {}): Promise<T> {
  for (const deadline = Date.now() + repeatFor; ; await pause(repeatAfter)) {
    const token = bearer.peek();
    const ends = [
      AbortSignal.timeout(answerWithin),
      options.signal ?? [],
      options.prefix === undefined && !options.once ? door.peek().left : [],
    ].flat();
    try {
      return (await (await send(path, { ...options, signal: AbortSignal.any(ends) })).json()) as T;
    } catch (error) {
      if (error instanceof Refusal && error.status === 401 && (await onRefusedBearer.mend(token)) && Date.now() < deadline) continue;
      const passes = !(error instanceof Refusal) || error.status === 429 || error.status > 501;
      if (passes && !options.once && options.prefix === undefined && !options.signal?.aborted && Date.now() < deadline) continue;
      if (error instanceof Refusal) throw error;
      throw new Error(
        options.body
          ? t(
              "The hub did not respond. The request may have taken effect, so check before you retry.",
              "Hub 未应答。请求可能已生效，请先确认再重试。",
            )
          : t("The hub is not responding.", "Hub 无应答。"),
      );
    }
  }
}

/** Yields the lines of an answer as they come, some at a time. */
export async function* lines(path: string, signal: AbortSignal): AsyncGenerator<string[]> {
  const reader = (await send(path, { signal })).body!.pipeThrough(new TextDecoderStream()).getReader();
  let begun = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const whole = (begun + part.value).split("\n");
    begun = whole.pop() ?? "";
    yield whole;
  }
  if (begun) yield [begun];
}

export const base64url = (bytes: string): string => btoa(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");

/** A WebSocket has no headers: Kubernetes takes the token as one more protocol. */
export function socket(path: string, protocols: string[]): WebSocket {
  const address = new URL(door.peek().prefix + path, location.href);
  address.protocol = address.protocol.replace("http", "ws");
  return new WebSocket(address, [...protocols, `base64url.bearer.authorization.k8s.io.${base64url(bearer.peek() ?? "")}`]);
}
