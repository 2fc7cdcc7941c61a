#include "tools/check/client_history.h"

#include <numeric>

#include "tools/check/client_book.h"
#include "tools/check/client_rules.h"

namespace holdfast::check {

const char* ClientOpKindName(ClientOpKind kind) {
  switch (kind) {
    case ClientOpKind::kAcquire:
      return "acquire";
    case ClientOpKind::kRenew:
      return "renew";
    case ClientOpKind::kRelease:
      return "release";
    case ClientOpKind::kCancel:
      return "cancel";
    case ClientOpKind::kBreakNow:
      return "break-now";
    case ClientOpKind::kOpenSession:
      return "open-session";
    case ClientOpKind::kKeepAlive:
      return "keepalive";
    case ClientOpKind::kCloseSession:
      return "close-session";
    case ClientOpKind::kWrite:
      return "write";
    case ClientOpKind::kLeader:
      return "leader";
    case ClientOpKind::kObserve:
      return "observe";
    case ClientOpKind::kHoldState:
      return "hold-state";
    case ClientOpKind::kSessionState:
      return "session-state";
    case ClientOpKind::kSeenWaiting:
      return "seen-waiting";
  }
  return "";
}

const char* ClientRuleName(ClientRule rule) {
  switch (rule) {
    case ClientRule::kI1:
      return "I1";
    case ClientRule::kI2:
      return "I2";
    case ClientRule::kI3:
      return "I3";
    case ClientRule::kI4:
      return "I4";
    case ClientRule::kI6:
      return "I6";
    case ClientRule::kI7:
      return "I7";
    case ClientRule::kI8:
      return "I8";
    case ClientRule::kSession:
      return "session";
    case ClientRule::kElection:
      return "election";
    case ClientRule::kLinearizable:
      return "linearizable";
    case ClientRule::kMode:
      return "mode";
    case ClientRule::kCompatibility:
      return "compatibility";
    case ClientRule::kLimit:
      return "limit";
    case ClientRule::kSlot:
      return "slot";
    case ClientRule::kOrder:
      return "order";
    case ClientRule::kFence:
      return "fence";
  }
  return "";
}

std::uint64_t ClientVerdict::violated() const {
  return std::accumulate(
      rules.begin(), rules.end(), std::uint64_t{0},
      [](std::uint64_t sum, const RuleFigures& rule) { return sum + rule.violated; });
}

std::string ClientVerdict::First() const {
  if (violations.empty()) {
    return "";
  }
  const ClientViolation& first = violations.front();
  return std::string(ClientRuleName(first.rule)) + ": " +
         (first.resource.empty() ? "" : first.resource + ": ") + first.text;
}

ClientVerdict JudgeClientHistory(const std::vector<ClientOp>& history,
                                 const ClientCheckOptions& options) {
  ClientVerdict verdict;
  const ClientBook book(history, options);
  for (const ClientOp& op : history) {
    const bool asks = op.kind != ClientOpKind::kHoldState && op.kind != ClientOpKind::kSessionState;
    verdict.operations += asks ? 1 : 0;
    verdict.without_answer += asks && op.answer == ClientAnswer::kNone ? 1 : 0;
  }
  // Asking again told what an earlier ask had done.
  for (const RequestEntry& request : book.requests()) {
    std::uint64_t unanswered = 0;
    bool told = false;
    for (const std::size_t number : request.asks) {
      const bool answered = history[number].answer != ClientAnswer::kNone;
      told = told || answered;
      unanswered += answered ? 0 : 1;
    }
    verdict.resolved += told ? unanswered : 0;
  }
  Findings findings(book, verdict);
  CheckOneHolder(book, findings);
  CheckTokens(book, findings);
  CheckProtected(book, findings);
  CheckOldLeases(book, findings);
  CheckRequests(book, findings);
  CheckPromises(book, findings);
  CheckClientDeadlines(book, findings);
  CheckSessions(book, findings);
  CheckElections(book, findings);
  CheckLinearizable(book, findings);
  CheckModes(book, findings);
  CheckSharedHolds(book, findings);
  CheckGenerations(book, findings);
  CheckOrder(book, findings);
  return verdict;
}

}  // namespace holdfast::check
