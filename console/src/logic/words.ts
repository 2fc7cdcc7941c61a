// Plain words for the API's codes. A code that a newer server adds is shown as it is.

export type Tone = "neutral" | "good" | "info" | "warning" | "danger";

export interface Wording {
  tone: Tone;
  label: string;
  explanation: string;
}

type Glossary = Record<string, [tone: Tone, label: string, explanation?: string]>;

function wordsFrom(glossary: Glossary): (code: string) => Wording {
  return (code) => {
    const [tone, label, explanation = ""] = glossary[code] ?? ["neutral", code];
    return { tone, label, explanation };
  };
}

/** The label is followed by the owner's name. */
export const transitionWords = wordsFrom({
  ACQUIRED: ["good", "Acquired by", "The lock was free."],
  HANDED_OVER: ["good", "Handed over to", "It was first in the queue."],
  RELEASED: ["neutral", "Released by"],
  EXPIRED: ["warning", "Lost by", "The lease expired because it was not renewed in time."],
  SESSION_CLOSED: ["neutral", "Released by", "Its session was closed."],
  SESSION_EXPIRED: ["warning", "Lost by", "Its session expired without a keepalive."],
  BROKEN: ["danger", "Taken from", "An administrator broke the lock."],
  REVOKING: ["danger", "Being taken from", "An administrator broke the lock."],
  UNCONFIRMED: ["warning", "Lost by", "It did not confirm the grant in time."],
  CANCELLED: ["neutral", "Declined by", "It withdrew its request."],
  HOLD_LIMIT: ["warning", "Lost by", "It reached the namespace's maximum hold time."],
  NAMESPACE_DELETED: ["warning", "Lost by", "The namespace was deleted."],
});

export const leaderChangeWords = wordsFrom({
  FIRST_LEADER: ["good", "First leader", "The cluster was new."],
  LEADER_SILENT: ["danger", "Failover", "The old leader crashed, hung or lost etcd."],
  STEP_DOWN: ["info", "Step-down", "An administrator asked the leader to step down."],
  SHUTDOWN: ["neutral", "Shutdown", "The old leader was stopped, and handed over first."],
  HAND_OVER: ["neutral", "Hand-over", "The old leader handed over without recording why."],
  RESTART: ["warning", "Restart", "The leader took over from itself, as it does after a crash."],
  RECOVERY: ["warning", "Recovery", "The log was restored, recovered or migrated."],
});

export const moveWords = wordsFrom({
  CREATED: ["good", "Created"],
  PLANNED_MOVE: ["info", "Planned move", "An administrator moved the domain."],
  PROMOTION: ["danger", "Promotion", "Another region took over without a hand-over by the owner."],
  RECOVERY: ["warning", "Recovery", "A log or the global tier had lost state."],
});

export const domainStateWords = wordsFrom({
  SERVED: ["good", "Served"],
  ELSEWHERE: ["neutral", "Elsewhere"],
  FAILSAFE: ["warning", "Failsafe", "It is served without the global tier."],
  DRAINING: ["info", "Draining", "It moves when its locks have ended."],
  RELEASED: ["info", "Released", "The new owner has not taken it yet."],
  QUIET: ["info", "Starting", "A promise to another region must end first."],
  LAPSED: ["danger", "Lapsed", "The validity has ended, so it is not served."],
});

export const memberStateWords = wordsFrom({
  ALIVE: ["good", "Alive"],
  SUSPECT: ["warning", "Suspect"],
  DEAD: ["danger", "Dead"],
  LEFT: ["neutral", "Left"],
});

export const throttleWords = wordsFrom({
  TENANT_LIMIT: ["warning", "Tenant limit"],
  QUEUE_FULL: ["warning", "Queue is full"],
  SESSION_LIMIT: ["warning", "Session limit"],
  RATE_LIMIT: ["warning", "Rate limit"],
});

export const refusalWords = wordsFrom({
  "": ["neutral", "Not reported"],
  EMPTY: ["warning", "Out of tokens", "The bucket was empty."],
  NO_LEASE: ["danger", "No lease", "The agent had no lease, or it had expired."],
  ABOVE_BURST: ["warning", "Above the agent's burst", "The agent has asked for a larger one."],
  ABOVE_POOL: ["danger", "Above the pool's burst", "The pool can never pay for this cost."],
  KEY_LIMIT: ["danger", "Too many keys", "There was no room for a new key."],
  INVALID: ["danger", "Invalid request", "The caller made a mistake, such as omitting the key."],
});

export const guaranteeWords = wordsFrom({
  FENCED: ["good", "Fenced", "Resources reject the tokens of earlier holders."],
  ADVISORY: ["neutral", "Advisory", "Resources do not check tokens."],
});

export const roleWords = wordsFrom({
  ADMIN: ["info", "Administrator"],
  USER: ["neutral", "User"],
  READER: ["neutral", "Reader"],
});
