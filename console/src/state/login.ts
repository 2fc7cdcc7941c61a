// The server keeps the token in an HttpOnly cookie, encrypted with a key that only this page
// stores. Neither half is of any use alone, and the token itself is never stored here.
import type { Identity } from "../api/admin";
import { Api, KEY_ENTRY, loginEvents } from "../api/client";
import { ApiError, toApiError } from "../api/error";
import { Store } from "./store";

const RETRY_MS = 1_000;

export type LoginState =
  | { phase: "checking"; error?: ApiError }
  | { phase: "out"; expired: boolean }
  | { phase: "in"; identity: Identity };

export const login = new Store<LoginState>({ phase: "checking" });

let retryTimer: number | undefined;

async function checkLogin(): Promise<void> {
  clearTimeout(retryTimer);
  try {
    login.set({ phase: "in", identity: await new Api().get("/v1/whoami") });
  } catch (thrown) {
    const error = toApiError(thrown);
    if (error.reason !== "UNAUTHENTICATED") {
      login.set({ phase: "checking", error });
    }
    if (error.transient) {
      retryTimer = window.setTimeout(() => void checkLogin(), RETRY_MS);
    }
  }
}

function handleRejection(): void {
  const hadKey = canLogOut();
  localStorage.removeItem(KEY_ENTRY);
  if (login.value.phase !== "out") {
    login.set({ phase: "out", expired: hadKey });
  }
  // The server may have rejected only the key, and need no login any more.
  if (hadKey) {
    void checkLogin();
  }
}

/** Finds out who the user is, and follows logins and logouts in other tabs. */
export function startLogin(): void {
  loginEvents.addEventListener("rejected", handleRejection);
  addEventListener("storage", (event) => {
    if (event.key === KEY_ENTRY || event.key === null) {
      login.set({ phase: "checking" });
      void checkLogin();
    }
  });
  void checkLogin();
}

export async function logIn(token: string): Promise<void> {
  // A header cannot carry other characters, and no token has them.
  if (!/^[ -~]+$/.test(token)) {
    throw new ApiError("UNAUTHENTICATED", "A token consists of printable ASCII characters.");
  }
  const { key } = await new Api().post("/ui/login", {}, { Authorization: `Bearer ${token}` });
  localStorage.setItem(KEY_ENTRY, key);
  await checkLogin();
  if (login.value.phase === "out") {
    throw new ApiError("FAILED_PRECONDITION", "The login needs a cookie. Allow it for this site.");
  }
}

/** An open server and a client certificate need no login, so they have no logout either. */
export function canLogOut(): boolean {
  return localStorage.getItem(KEY_ENTRY) !== null;
}

export async function logOut(): Promise<void> {
  localStorage.removeItem(KEY_ENTRY);
  login.set({ phase: "checking" });
  // The cookie is useless without the key, so the logout holds even if the server is away.
  await new Api().post("/ui/logout", {}).catch(() => undefined);
  login.set({ phase: "out", expired: false });
}
