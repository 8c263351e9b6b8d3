// Who the person is. The token stays in this tab's sessionStorage, and goes to the hub alone.
import { signal } from "@preact/signals";
import { t } from "../language";
import { doors, openDoors, pause } from "./doors";
import { base64url, bearer, onRefusedBearer, Refusal, request } from "./request";

type Login = { token: string; issuer?: string; refreshToken?: string };
/** at is when the login was last renewed. */
type Kept = { login: Login; at: number };
type Begun = { issuer: string; state: string; verifier: string; page: string };

const newFor = 5000;
const renewAgainAfter = 3000;
const revokeTimeout = 3000;

export const person = signal<{ username: string; groups?: string[] } | undefined>(undefined);
/** Why nobody is signed in. */
export const loginProblem = signal<unknown>(undefined);

/** A member speaks only HTTPS, so a page without it is that of `tripodctl console`. */
export const fromTripodctl = location.protocol === "http:";

const stored = <T>(name: string) => (JSON.parse(sessionStorage.getItem(name) ?? "null") as T | null) ?? undefined;
const chance = () => base64url(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32))));

/** Finds the hub and the person, as far as the address and the tab know them. */
export async function enter(): Promise<void> {
  const given = /^#key=(\w+)$/.exec(location.hash)?.[1];
  if (given && fromTripodctl) {
    localStorage.setItem("key", given); // for further tabs; the key is worthless once tripodctl has ended
    location.replace("#/");
  }
  const key = localStorage.getItem("key");
  try {
    await openDoors(key);
    const login = key ? { token: key } : ((await finishSignIn()) ?? stored<Login>("login"));
    if (login) await signInWith(login);
  } catch (error) {
    loginProblem.value = error;
  }
}

export async function signInWith(login: Login): Promise<void> {
  keep(login, 0);
  try {
    const review = { apiVersion: "authentication.k8s.io/v1", kind: "SelfSubjectReview" };
    type Answer = { status: { userInfo: { username: string; groups?: string[] } } };
    person.value = (await request<Answer>("/apis/authentication.k8s.io/v1/selfsubjectreviews", { body: review })).status.userInfo;
  } catch (error) {
    if (!(error instanceof Refusal) || error.status !== 401) throw error;
    sessionStorage.removeItem("login");
    if (lifeOf(login.token) <= 0) throw new Error(t("This login has expired. Sign in again.", "登录已过期，请重新登录。"));
    throw new Error(
      t(
        "The hub refuses this token. Its issuer, audience or claims may not match the hub's AuthenticationConfiguration. The member's log has the cause.",
        "Hub 拒绝了此令牌：其签发者、受众或声明可能与 Hub 的 AuthenticationConfiguration 不符。原因见该成员的日志。",
      ),
    );
  }
}

export async function beginSignIn(issuer: string): Promise<void> {
  const begun: Begun = { issuer, state: chance(), verifier: chance(), page: location.hash };
  const body = { ...begun, reauthenticate: localStorage.getItem("signedOut") !== null };
  const { address } = await request<{ address: string }>("/console/authorize", { body, prefix: "" });
  sessionStorage.setItem("begun", JSON.stringify(begun));
  location.assign(address);
}

/** Takes up the directory's answer, if the address has one. */
async function finishSignIn(): Promise<Login | undefined> {
  const [answer, begun] = [new URLSearchParams(location.search), stored<Begun>("begun")];
  if (!answer.has("state")) return undefined;
  sessionStorage.removeItem("begun");
  history.replaceState(null, "", location.pathname);
  if (!begun || answer.get("state") !== begun.state || (answer.get("iss") ?? begun.issuer) !== begun.issuer) {
    throw new Error(t("This response does not match a sign-in from this tab. Sign in again.", "此应答不属于本标签页发起的登录，请重新登录。"));
  }
  if (!answer.has("code")) throw new Error(answer.get("error_description") ?? answer.get("error") ?? "no code");
  location.replace(begun.page || "#/");
  const tokens = await request<Login>("/console/token", { body: { ...begun, code: answer.get("code") }, prefix: "" });
  localStorage.removeItem("signedOut");
  return { issuer: begun.issuer, ...tokens };
}

/** Revokes the refresh token, ends the session at the provider, and makes the next sign-in in this browser ask for credentials. */
export async function signOut(): Promise<void> {
  localStorage.setItem("signedOut", "true");
  sessionStorage.removeItem("login");
  let logoutPage = "";
  const endSession = async () => {
    await renewing; // A renewal in flight replaces the refresh token.
    clearTimeout(renewal);
    const { issuer, refreshToken, token: idToken } = kept.login;
    if (!issuer) return;
    await Promise.allSettled([
      refreshToken && request("/console/revoke", { body: { issuer, refreshToken } }),
      request<{ address: string }>("/console/logout", { body: { issuer, idToken } }).then(({ address }) => (logoutPage = address)),
    ]);
  };
  // An unreachable provider must not keep the person signed in.
  await Promise.race([endSession(), pause(revokeTimeout)]);
  if (!logoutPage) return forgetLogin();
  sessionStorage.removeItem("login");
  addEventListener("pageshow", forgetLogin); // The Back button must not restore the page with its token.
  location.replace(logoutPage);
}

function forgetLogin(): void {
  sessionStorage.removeItem("login");
  location.reload();
}

let kept: Kept = { login: { token: "" }, at: 0 };
let renewal: ReturnType<typeof setTimeout> | undefined;
let renewing: Promise<void> | undefined;

function keep(login: Login, at = Date.now()) {
  [kept, bearer.value] = [{ login, at }, login.token];
  if (!doors.peek().kubeconfig) sessionStorage.setItem("login", JSON.stringify(login));
  clearTimeout(renewal);
  if (login.refreshToken) renewal = setTimeout(renew, Math.min(Math.max(lifeOf(login.token) / 2, 1000), 3_600_000));
}

/** Milliseconds until a JSON web token expires. */
function lifeOf(token: string): number {
  try {
    const claims = JSON.parse(atob((token.split(".")[1] ?? "").replaceAll("-", "+").replaceAll("_", "/"))) as { exp: number };
    return claims.exp * 1000 - Date.now();
  } catch {
    return Infinity;
  }
}

/**
 * A screen on a wall stays signed in for as long as the directory agrees. A refresh token may count
 * only once, so one renewal runs at a time, and no change of the member cuts it short.
 */
function renew(): Promise<void> {
  const trade = async ({ login }: Kept) => {
    clearTimeout(renewal);
    try {
      keep({
        ...login,
        ...(await request<Login>("/console/token", { body: { issuer: login.issuer, refreshToken: login.refreshToken }, once: true })),
      });
    } catch (error) {
      if (error instanceof Refusal && error.status === 403) return keep({ token: login.token, ...(login.issuer && { issuer: login.issuer }) });
      await pause(renewAgainAfter);
      renewal = setTimeout(renew);
    }
  };
  return (renewing ??= trade(kept).finally(() => (renewing = undefined)));
}

// A token may have expired while the machine slept. One that is refused when new is refused for good,
// and then the page is loaded anew, so that all that was read goes with the login.
onRefusedBearer.mend = async (refused) => {
  if (refused !== bearer.peek()) return true;
  if (kept.login.refreshToken && Date.now() - kept.at > newFor) return renew().then(() => true);
  if (person.peek() && !doors.peek().kubeconfig) forgetLogin();
  return false;
};
