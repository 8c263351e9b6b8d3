// Chooses the member that the page talks to. A center without power answers nothing and closes
// nothing, so the page asks its member for a pulse, and the others as soon as that is late.
import { batch, signal } from "@preact/signals";

const pulseEvery = 250;
const lateAfter = 350;
const silentAfter = 2500;
const doorsEvery = 30_000;
/**
 * When the hub has had no leader for this long, the other members are probed only at this interval. Each probe of a silent
 * member occupies one of the six connections to `tripodctl console` that all tabs share.
 */
const leaderSearchInterval = 10_000;

type Pulse = { serves: boolean; led: boolean; term: number };
type Doors = { prefixes: string[]; kubeconfig: boolean };

/** left is aborted when the page turns away from the door. */
export type Door = { prefix: string; left: AbortSignal };

let leave = new AbortController();
export const door = signal<Door>({ prefix: "", left: leave.signal });
export const doors = signal<Doors>({ prefixes: [], kubeconfig: false });
/** When a member last answered, while none does. */
export const silentSince = signal<number | undefined>(undefined);
export const led = signal(true);
export const term = signal(0);

export const pause = (milliseconds: number) => new Promise<undefined>((done) => setTimeout(done, milliseconds));

export async function waitForLeader(): Promise<void> {
  while (!led.peek()) await pause(pulseEvery);
}

async function read<T>(address: string, headers: HeadersInit, until: AbortSignal): Promise<T> {
  const response = await fetch(address, { headers, credentials: "omit", signal: AbortSignal.any([until, AbortSignal.timeout(silentAfter)]) });
  if (!response.ok) throw new Error(await response.text());
  return (await response.json()) as T;
}

/** key is that of `tripodctl console`. This fails if the page's own server does not answer. */
export async function openDoors(key: string | null): Promise<void> {
  const headers: HeadersInit = key ? { Authorization: `Bearer ${key}` } : {};
  const response = await fetch("doors", { headers, credentials: "omit" });
  if (!response.ok) throw new Error(await response.text());
  doors.value = (await response.json()) as Doors;
  if (doors.value.kubeconfig) turnTo(doors.value.prefixes[0] ?? "");
  // The first requests must know which member is running, and whether it has a leader.
  await new Promise<void>((probed) => void keepContact(headers, probed));
  setInterval(() => {
    read<Doors>(`${doors.value.kubeconfig ? "" : door.value.prefix}/console/doors`, headers, door.value.left).then(
      (now) => (doors.value = now),
      () => undefined, // the members that are known stay
    );
  }, doorsEvery);
}

function turnTo(prefix: string) {
  const old = leave;
  leave = new AbortController();
  door.value = { prefix, left: leave.signal };
  old.abort();
}

async function keepContact(headers: HeadersInit, probed: () => void) {
  let [leaderSeenAt, searchedAt] = [0, 0];
  for (let heard = Date.now(); ; await pause(pulseEvery)) {
    const search = Date.now() - leaderSeenAt < leaderSearchInterval || Date.now() - searchedAt > leaderSearchInterval;
    const best = await bestDoor(headers, search);
    if (search) searchedAt = Date.now();
    if (best?.led) leaderSeenAt = Date.now();
    batch(() => {
      if (!best) {
        if (silentSince.value === undefined) turnTo(door.value.prefix); // ends the requests that hang
        silentSince.value = heard;
        return;
      }
      if (best.prefix !== door.value.prefix || silentSince.value !== undefined) turnTo(best.prefix);
      [heard, silentSince.value, led.value, term.value] = [Date.now(), undefined, best.led, best.term];
    });
    probed();
  }
}

/** The first member that has a leader, where the present one has a head start; else any that serves. Without search, a leader is not required. */
async function bestDoor(headers: HeadersInit, search: boolean): Promise<(Pulse & { prefix: string }) | undefined> {
  const round = new AbortController();
  const serving: (Pulse & { prefix: string })[] = [];
  const ask = async (prefix: string) => {
    const pulse = { prefix, ...(await read<Pulse>(`${prefix}/console/pulse`, headers, round.signal)) };
    if (pulse.serves) serving.push(pulse);
    if (!pulse.serves || (search && !pulse.led)) throw new Error("no leader");
    return pulse;
  };
  const present = door.value.prefix;
  const own = ask(present);
  const others = () => doors.value.prefixes.filter((prefix) => prefix !== (present || location.origin)).map(ask);
  const found =
    (await Promise.race([own.catch(() => undefined), pause(lateAfter)])) ?? (await Promise.any([own, ...others()]).catch(() => undefined));
  round.abort();
  return found ?? serving.find((pulse) => pulse.prefix === present) ?? serving[0];
}
