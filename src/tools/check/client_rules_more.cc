// Rules about request ids, sessions and elections, and what the search for one order is given.
#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "tools/check/client_rules.h"
#include "tools/check/linearizability.h"

namespace holdfast::check {
namespace {

// Refusals that the service remembers under the request id, each for itself.
bool IsRemembered(core::RefusalCode code) {
  switch (code) {
    case core::RefusalCode::kHeld:
    case core::RefusalCode::kWaitTimeout:
    case core::RefusalCode::kQueueFull:
    case core::RefusalCode::kDelayed:
    case core::RefusalCode::kCancelled:
    case core::RefusalCode::kAlreadyHeld:
    case core::RefusalCode::kAlreadyWaiting:
    case core::RefusalCode::kSessionEnded:
    case core::RefusalCode::kFencingRequired:
    case core::RefusalCode::kGrantsBlocked:
      return true;
    case core::RefusalCode::kNone:
    case core::RefusalCode::kTenantLimit:
    case core::RefusalCode::kRequestIdReused:
    case core::RefusalCode::kEnded:
    case core::RefusalCode::kSuperseded:
    case core::RefusalCode::kStateFull:
      return false;
  }
  return false;
}

std::string Answer(const ClientOp& op) {
  if (op.answer == ClientAnswer::kNo) {
    return core::RefusalName(op.refusal);
  }
  return op.kind == ClientOpKind::kOpenSession ? "a session" : "token " + std::to_string(op.token);
}

// Whether two answers under one request id contradict each other, whichever came first.
bool Contradict(const ClientOp& a, const ClientOp& b) {
  if (a.answer == ClientAnswer::kYes && b.answer == ClientAnswer::kYes) {
    return a.kind == ClientOpKind::kOpenSession ? a.session != b.session
                                                : a.lease != b.lease || a.token != b.token ||
                                                      a.resource != b.resource || a.hold != b.hold;
  }
  if (a.kind == ClientOpKind::kOpenSession) {
    return false;  // reasons for refusing a session are not among the codes of refusals
  }
  if (a.answer == ClientAnswer::kYes || b.answer == ClientAnswer::kYes) {
    return IsRemembered(a.answer == ClientAnswer::kYes ? b.refusal : a.refusal);
  }
  return IsRemembered(a.refusal) && IsRemembered(b.refusal) && a.refusal != b.refusal;
}

void CheckRequest(const ClientBook& book, const RequestEntry& request, Findings& findings) {
  const auto& history = book.history();
  std::size_t first = kNoPlace;  // that says what became of it
  std::size_t ended = kNoPlace;  // the first answer that it is over
  for (const std::size_t number : request.asks) {
    const ClientOp& op = history[number];
    if (op.answer == ClientAnswer::kNone || !op.answered.has_value()) {
      continue;
    }
    const bool says_ended =
        op.answer == ClientAnswer::kNo && op.refusal == core::RefusalCode::kEnded;
    if (ended != kNoPlace && op.answer == ClientAnswer::kYes &&
        op.invoked > *history[ended].answered) {
      findings.Violated(ClientRule::kI6, "a request ID was granted after its request had ended",
                        {number, ended});
    }
    if (says_ended && (ended == kNoPlace || *op.answered < *history[ended].answered)) {
      ended = number;
    }
    if (first == kNoPlace) {
      first = op.answer == ClientAnswer::kYes || IsRemembered(op.refusal) ? number : kNoPlace;
    } else if (Contradict(history[first], op)) {
      findings.Violated(
          ClientRule::kI6,
          "the same request ID returned both " + Answer(op) + " and " + Answer(history[first]),
          {number, first});
    }
  }
}

}  // namespace

void CheckRequests(const ClientBook& book, Findings& findings) {
  for (const RequestEntry& request : book.requests()) {
    if (request.asks.size() > 1) {
      findings.Checked(ClientRule::kI6, request.asks.size() - 1);
      CheckRequest(book, request, findings);
    }
  }
}

void CheckSessions(const ClientBook& book, Findings& findings) {
  const auto& history = book.history();
  for (const SessionEntry& session : book.sessions()) {
    std::size_t over = kNoPlace;  // the first answer that says so
    for (const std::size_t number : session.ops) {
      const ClientOp& op = history[number];
      const bool says_over = op.kind == ClientOpKind::kCloseSession
                                 ? op.answer != ClientAnswer::kNone
                                 : op.answer == ClientAnswer::kNo;
      if (says_over && op.answered.has_value() &&
          (over == kNoPlace || *op.answered < *history[over].answered)) {
        over = number;
      }
    }
    for (const std::size_t number : session.ops) {
      const ClientOp& op = history[number];
      findings.Checked(ClientRule::kSession);
      if (over != kNoPlace && op.kind == ClientOpKind::kKeepAlive &&
          op.answer == ClientAnswer::kYes && op.invoked > *history[over].answered) {
        findings.Violated(ClientRule::kSession, "a session was kept alive after it had ended",
                          {number, over});
      }
    }
  }
  for (const auto& [subject, numbers] : book.states()) {
    std::size_t over = kNoPlace;
    for (const std::size_t number : numbers) {
      const ClientOp& op = history[number];
      findings.Checked(ClientRule::kSession);
      if (over != kNoPlace) {
        findings.Violated(ClientRule::kSession,
                          op.state == ClientState::kSafe
                              ? "a client considered a lease or session safe after it had ended"
                              : "a lease or session changed its state after it had ended",
                          {number, over});
      }
      if (over == kNoPlace && op.state == ClientState::kOver) {
        over = number;
      }
    }
  }
}

namespace {

void CheckObserver(const ClientBook& book, std::size_t number, std::size_t before,
                   Findings& findings) {
  const auto& history = book.history();
  if (history[number].token < history[before].token) {
    findings.Violated(ClientRule::kElection,
                      "an observer saw token " + std::to_string(history[number].token) + " after " +
                          std::to_string(history[before].token),
                      {number, before});
  }
}

}  // namespace

void CheckElections(const ClientBook& book, Findings& findings) {
  const auto& history = book.history();
  for (const ResourceEntry& resource : book.resources()) {
    std::vector<std::size_t> answered = resource.leases;
    std::sort(answered.begin(), answered.end(), [&](std::size_t a, std::size_t b) {
      return book.leases()[a].answered < book.leases()[b].answered;
    });
    std::map<std::string, std::size_t> last;  // by observer
    std::size_t next = 0;
    const LeaseEntry* newest = nullptr;
    for (const std::size_t number : resource.leaders) {
      const ClientOp& op = history[number];
      if (op.answer != ClientAnswer::kYes || op.token == 0) {
        continue;
      }
      findings.Checked(ClientRule::kElection);
      if (op.kind == ClientOpKind::kObserve) {
        const auto before = last.try_emplace(op.client, number).first;
        CheckObserver(book, number, before->second, findings);
        before->second = number;
        continue;
      }
      for (; next < answered.size() && book.leases()[answered[next]].answered < op.invoked;
           ++next) {
        const LeaseEntry& lease = book.leases()[answered[next]];
        newest = newest == nullptr || lease.token > newest->token ? &lease : newest;
      }
      if (newest != nullptr && newest->token > op.token) {
        findings.Violated(ClientRule::kElection,
                          "a query saw token " + std::to_string(op.token) + " after " +
                              std::to_string(newest->token) + " had been granted",
                          {number, newest->grant_op});
      }
    }
  }
}

namespace {

// What the search has to explain. Its model has one holder at a time, so a resource has one story
// for all its exclusive leases, and one for each shared lease.
class LockStory {
 public:
  LockStory(const ClientBook& book, const ResourceEntry& resource) : book_(book) {
    for (const std::size_t place : resource.leases) {
      if (!book.leases()[place].hold.has_value()) {
        AddLease(place);
      }
    }
    for (const std::size_t place : resource.requests) {
      const RequestEntry& request = book.requests()[place];
      if (!HasSharedLease(book, request)) {
        AddRequest(request, /*may_be_shared=*/resource.has_shared);
      }
    }
  }
  LockStory(const ClientBook& book, const RequestEntry& shared) : book_(book) {
    AddLease(shared.lease);
    AddRequest(shared, /*may_be_shared=*/true);
  }
  const LockHistory& lock() const { return lock_; }

  static bool HasSharedLease(const ClientBook& book, const RequestEntry& request) {
    return request.lease != kNoPlace && book.leases()[request.lease].hold.has_value();
  }

 private:
  using Kind = LockFact::Kind;

  void AddFact(Kind kind, std::size_t lease, BootTime invoked, std::size_t number) {
    const ClientOp& op = book_.history()[number];
    if (op.answered.has_value()) {
      lock_.facts.push_back({kind, lease, invoked, *op.answered, number});
    }
  }

  void AddLease(std::size_t place) {
    const LeaseEntry& lease = book_.leases()[place];
    const std::size_t number = lock_.grants.size();
    numbers_[place] = number;
    bool released = false;
    for (const std::size_t op : lease.ops) {
      const Kind kind = KindOf(book_.history()[op]);
      released = released || kind == Kind::kReleased;
      if (book_.history()[op].answer != ClientAnswer::kNone) {
        AddFact(kind, number, book_.history()[op].invoked, op);
      }
    }
    lock_.grants.push_back({lease.token, lease.invoked, lease.answered,
                            released ? lease.release_asked : lease.SurelyUntil(), released,
                            lease.grant_op});
  }

  // Of an answer about a lease.
  static Kind KindOf(const ClientOp& op) {
    if (op.answer == ClientAnswer::kYes) {
      return op.kind == ClientOpKind::kRelease ? Kind::kReleased : Kind::kCurrent;
    }
    switch (op.cause) {
      case core::Cause::kRevoking:
      case core::Cause::kHoldLimit:
        return Kind::kCurrent;
      case core::Cause::kReleased:
        return Kind::kReleased;
      case core::Cause::kExpired:
      case core::Cause::kSessionClosed:
      case core::Cause::kSessionExpired:
      case core::Cause::kBroken:
      case core::Cause::kUnconfirmed:
      case core::Cause::kCancelled:
        return Kind::kEnded;
      case core::Cause::kNone:
      case core::Cause::kWaitTimedOut:
      case core::Cause::kDetachedTooLong:
      case core::Cause::kNamespaceDeleted:
      case core::Cause::kHandedOver:
      case core::Cause::kAcquired:
      case core::Cause::kNeverHeld:
        break;
    }
    return Kind::kNotCurrent;
  }

  // If the lock may be shared, a holder outside of this story can be the reason for a HELD. Lost
  // grants serve only to explain that refusal, so they are then left out as well.
  void AddRequest(const RequestEntry& request, bool may_be_shared) {
    const auto& history = book_.history();
    const ClientOp& first = history[request.asks.front()];
    bool refused = false;
    for (const std::size_t number : request.asks) {
      const ClientOp& op = history[number];
      if (op.answer != ClientAnswer::kNo) {
        continue;
      }
      if (op.refusal == core::RefusalCode::kEnded && request.lease != kNoPlace &&
          op.cause != core::Cause::kNone) {
        AddFact(Kind::kNotCurrent, numbers_[request.lease], op.invoked, number);
      }
      // Decided when the first of the asks arrived; later ones only repeat it.
      if (!refused && IsRemembered(op.refusal)) {
        refused = true;
        if (op.refusal == core::RefusalCode::kHeld && !may_be_shared) {
          AddFact(Kind::kHeld, kNoLease, first.invoked, number);
        } else if (op.refusal == core::RefusalCode::kDelayed) {
          AddFact(Kind::kFree, kNoLease, first.invoked, number);
        }
      }
    }
    for (const std::size_t number : request.cancels) {
      const std::optional<core::CancelResult>& cancel = history[number].cancel;
      refused = refused || cancel == core::CancelResult::kBeforeArrival ||
                cancel == core::CancelResult::kWaiterRemoved;
      if (cancel == core::CancelResult::kStillGranted && request.lease != kNoPlace) {
        AddFact(Kind::kCurrent, numbers_[request.lease], history[number].invoked, number);
      }
    }
    if (request.lease == kNoPlace && !refused && !may_be_shared) {
      AddLost(request, first);
    }
  }

  void AddLost(const RequestEntry& request, const ClientOp& first) {
    Duration shortest = first.wait > Duration{} ? std::min(first.ttl, Seconds(5)) : first.ttl;
    if (!first.session.empty()) {
      shortest = {};
    }
    BootTime ends_from =
        first.invoked + shortest - shortest / 1'000'000 * book_.options().rate_error_ppm;
    for (const std::size_t number : request.cancels) {
      ends_from = std::min(ends_from, std::max(first.invoked, book_.history()[number].invoked));
    }
    lock_.lost.push_back({first.invoked, ends_from, request.asks.front()});
  }

  const ClientBook& book_;
  LockHistory lock_;
  std::map<std::size_t, std::size_t> numbers_;  // places of leases in the book to those in lock_
};

void Report(const ClientBook& book, const LockHistory& lock, const Linearization& found,
            Findings& findings) {
  const ClientOp& op = book.history()[found.stuck_op];
  std::string text = "no order of events explains the response to this ";
  text += ClientOpKindName(op.kind);
  text += ": at that time, the lock can only have been ";
  text += found.stuck_lease == kNoLease
              ? "free"
              : "held with token " + std::to_string(lock.grants[found.stuck_lease].token);
  std::vector<std::size_t> ops{found.stuck_op};
  if (found.stuck_lease != kNoLease) {
    ops.push_back(lock.grants[found.stuck_lease].op);
  }
  findings.Violated(ClientRule::kLinearizable, std::move(text), std::move(ops));
}

void CheckStory(const ClientBook& book, const ResourceEntry& resource, const LockStory& story,
                Findings& findings) {
  const LockHistory& lock = story.lock();
  if (lock.grants.empty() && lock.facts.empty()) {
    return;
  }
  const Linearization found =
      Linearize(lock, {book.options().steps_max, book.options().states_max});
  findings.Checked(ClientRule::kLinearizable, lock.grants.size() + lock.facts.size());
  findings.verdict().resolved += found.used_ops.size();
  if (found.verdict == Linearization::Verdict::kUndecided) {
    findings.verdict().undecided.push_back(
        {resource.name_space, resource.name, lock.grants.size() + lock.facts.size(), found.steps});
  } else if (found.verdict == Linearization::Verdict::kImpossible) {
    Report(book, lock, found, findings);
  }
}

}  // namespace

void CheckLinearizable(const ClientBook& book, Findings& findings) {
  for (const ResourceEntry& resource : book.resources()) {
    CheckStory(book, resource, LockStory(book, resource), findings);
    for (const std::size_t place : resource.requests) {
      const RequestEntry& request = book.requests()[place];
      if (LockStory::HasSharedLease(book, request)) {
        CheckStory(book, resource, LockStory(book, request), findings);
      }
    }
  }
}

}  // namespace holdfast::check
