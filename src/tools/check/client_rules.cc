// Rules about locks and tokens; those about requests and sessions are in client_rules_more.cc.
#include "tools/check/client_rules.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <optional>
#include <string>
#include <utility>

#include "tools/check/text.h"

namespace holdfast::check {
namespace {

std::string Ago(Duration duration) {
  return Text(Duration(duration.count() / 1'000'000 * 1'000'000));
}

}  // namespace

std::string LeaseText(const LeaseEntry& lease) {
  return "the lease with token " + std::to_string(lease.token);
}

void Findings::Violated(ClientRule rule, std::string text, std::vector<std::size_t> ops) {
  if (++verdict_.rules[static_cast<std::size_t>(rule)].violated > book_.options().violations_max) {
    return;
  }
  const ClientOp& first = book_.history()[ops.front()];
  verdict_.violations.push_back({rule, first.name_space, first.resource, std::move(text),
                                 std::move(ops), first.answered.value_or(first.invoked)});
}

void CheckOneHolder(const ClientBook& book, Findings& findings) {
  for (const ResourceEntry& resource : book.resources()) {
    std::vector<std::size_t> order = resource.leases;
    std::erase_if(order, [&](std::size_t place) { return book.leases()[place].hold.has_value(); });
    std::stable_sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) {
      return book.leases()[a].answered < book.leases()[b].answered;
    });
    const LeaseEntry* longest = nullptr;
    for (const std::size_t place : order) {
      const LeaseEntry& lease = book.leases()[place];
      findings.Checked(ClientRule::kI1);
      if (longest != nullptr && lease.answered < longest->proven_until &&
          (lease.invoked >= longest->answered || lease.proven_until > lease.answered)) {
        findings.Violated(
            ClientRule::kI1,
            LeaseText(lease) + " and " + LeaseText(*longest) + " were held at the same time",
            {lease.grant_op, longest->grant_op, longest->proven_op});
      }
      if (longest == nullptr || lease.proven_until > longest->proven_until) {
        longest = &lease;
      }
    }
  }
}

void CheckTokens(const ClientBook& book, Findings& findings) {
  const auto& leases = book.leases();
  const auto& history = book.history();
  std::map<core::Token, std::size_t> seen;
  std::vector<std::size_t> asked(leases.size());
  std::iota(asked.begin(), asked.end(), std::size_t{0});
  std::vector<std::size_t> answered = asked;
  std::sort(asked.begin(), asked.end(),
            [&](std::size_t a, std::size_t b) { return leases[a].invoked < leases[b].invoked; });
  std::sort(answered.begin(), answered.end(),
            [&](std::size_t a, std::size_t b) { return leases[a].answered < leases[b].answered; });
  std::size_t next = 0;
  const LeaseEntry* highest = nullptr;
  for (const std::size_t place : asked) {
    const LeaseEntry& lease = leases[place];
    findings.Checked(ClientRule::kI2);
    if (const auto [other, first] = seen.try_emplace(lease.token, place); !first) {
      findings.Violated(ClientRule::kI2,
                        "token " + std::to_string(lease.token) + " was granted to two leases",
                        {lease.grant_op, leases[other->second].grant_op});
    }
    for (; next < answered.size() && leases[answered[next]].answered < lease.invoked; ++next) {
      if (highest == nullptr || leases[answered[next]].token > highest->token) {
        highest = &leases[answered[next]];
      }
    }
    if (highest != nullptr && lease.token < highest->token) {
      findings.Violated(ClientRule::kI2,
                        "token " + std::to_string(lease.token) + " was requested after token " +
                            std::to_string(highest->token) + " had been granted for " +
                            history[highest->grant_op].resource,
                        {lease.grant_op, highest->grant_op});
    }
    for (const std::size_t op : lease.ops) {
      if (history[op].kind == ClientOpKind::kAcquire && history[op].token != lease.token) {
        findings.Violated(
            ClientRule::kI2,
            LeaseText(lease) + " was also reported with token " + std::to_string(history[op].token),
            {op, lease.grant_op});
      }
    }
  }
}

namespace {

// Writes of which is known in which order the resource decided them.
void CheckDecided(const ClientBook& book, const std::vector<std::size_t>& writes,
                  Findings& findings) {
  const auto& history = book.history();
  std::size_t highest = kNoPlace;
  for (const std::size_t number : writes) {
    const ClientOp& write = history[number];
    const core::Token before = highest == kNoPlace ? 0 : history[highest].token;
    if (write.answer == ClientAnswer::kYes && write.token < before) {
      findings.Violated(ClientRule::kI3,
                        "the resource accepted token " + std::to_string(write.token) + " after " +
                            std::to_string(before),
                        {number, highest});
    } else if (write.answer == ClientAnswer::kNo && write.token >= before) {
      findings.Violated(ClientRule::kI3,
                        "the resource rejected token " + std::to_string(write.token) +
                            ", although it had seen no higher one",
                        {number});
    }
    if (write.answer == ClientAnswer::kYes && write.token >= before) {
      highest = number;
    }
  }
}

// Others: a token is old when a larger one had been taken before the write was sent.
void CheckUndecided(const ClientBook& book, const std::vector<std::size_t>& writes,
                    Findings& findings) {
  const auto& history = book.history();
  std::vector<std::size_t> taken;
  for (const std::size_t number : writes) {
    if (history[number].answer == ClientAnswer::kYes) {
      taken.push_back(number);
    }
  }
  std::sort(taken.begin(), taken.end(), [&](std::size_t a, std::size_t b) {
    return *history[a].answered < *history[b].answered;
  });
  std::size_t next = 0;
  std::size_t highest = kNoPlace;
  for (const std::size_t number : writes) {
    const ClientOp& write = history[number];
    for (; next < taken.size() && *history[taken[next]].answered < write.invoked; ++next) {
      if (highest == kNoPlace || history[taken[next]].token > history[highest].token) {
        highest = taken[next];
      }
    }
    if (write.answer == ClientAnswer::kYes && highest != kNoPlace &&
        write.token < history[highest].token) {
      findings.Violated(ClientRule::kI3,
                        "the resource accepted token " + std::to_string(write.token) + " after " +
                            std::to_string(history[highest].token),
                        {number, highest});
    }
  }
}

}  // namespace

void CheckProtected(const ClientBook& book, Findings& findings) {
  const auto& history = book.history();
  for (const ResourceEntry& resource : book.resources()) {
    struct Writes {
      std::vector<std::size_t> decided;
      std::vector<std::size_t> others;
    };
    std::map<std::optional<std::uint32_t>, Writes> by_guard;
    for (const std::size_t number : resource.writes) {
      if (!history[number].answered.has_value()) {
        continue;
      }
      findings.Checked(ClientRule::kI3);
      Writes& writes = by_guard[history[number].guard_slot];
      (history[number].position > 0 ? writes.decided : writes.others).push_back(number);
    }
    for (auto& [slot, writes] : by_guard) {
      std::stable_sort(
          writes.decided.begin(), writes.decided.end(),
          [&](std::size_t a, std::size_t b) { return history[a].position < history[b].position; });
      CheckDecided(book, writes.decided, findings);
      CheckUndecided(book, writes.others, findings);
    }
  }
}

void CheckOldLeases(const ClientBook& book, Findings& findings) {
  const auto& history = book.history();
  for (const ResourceEntry& resource : book.resources()) {
    for (auto place = resource.leases.rbegin(); place != resource.leases.rend(); ++place) {
      const LeaseEntry& lease = book.leases()[*place];
      const LeaseEntry* successor = book.SuccessorOf(lease);
      const BootTime succeeded = successor == nullptr ? BootTime::max() : successor->answered;
      for (const std::size_t number : lease.ops) {
        const ClientOp& op = history[number];
        if (op.kind != ClientOpKind::kRenew && op.kind != ClientOpKind::kRelease) {
          continue;
        }
        findings.Checked(ClientRule::kI4);
        if (op.answer != ClientAnswer::kYes) {
          continue;
        }
        const bool renews = op.kind == ClientOpKind::kRenew;
        if (successor != nullptr && op.invoked > succeeded &&
            (renews || lease.release_asked > succeeded)) {
          findings.Violated(ClientRule::kI4,
                            LeaseText(lease) + (renews ? " was renewed" : " was released") +
                                " after " + std::to_string(successor->token) + " had been granted",
                            {number, successor->grant_op});
        } else if (renews && op.invoked > lease.released) {
          findings.Violated(ClientRule::kI4, LeaseText(lease) + " was renewed after its release",
                            {number, lease.grant_op});
        }
      }
    }
  }
}

namespace {

// An answer which says that a lease is over.
bool SaysOver(const ClientOp& op) {
  if (op.answer != ClientAnswer::kNo || !op.answered.has_value()) {
    return false;
  }
  if (op.kind == ClientOpKind::kAcquire) {
    // Without a cause it only says that its client had acknowledged the answer.
    return op.refusal == core::RefusalCode::kEnded && op.cause != core::Cause::kNone;
  }
  return (op.kind == ClientOpKind::kRenew || op.kind == ClientOpKind::kRelease) &&
         op.cause != core::Cause::kRevoking && op.cause != core::Cause::kHoldLimit;
}

void CheckCancels(const ClientBook& book, const RequestEntry& request, Findings& findings) {
  const LeaseEntry& lease = book.leases()[request.lease];
  for (const std::size_t number : request.cancels) {
    const ClientOp& op = book.history()[number];
    if (op.cancel == core::CancelResult::kProvisionalReleased && op.invoked > lease.confirmed) {
      findings.Violated(ClientRule::kI7,
                        "a cancel ended " + LeaseText(lease) + ", which was confirmed",
                        {number, lease.grant_op});
    }
  }
}

void CheckEnds(const ClientBook& book, const LeaseEntry& lease, const std::vector<std::size_t>& ops,
               Findings& findings) {
  for (const std::size_t number : ops) {
    const ClientOp& op = book.history()[number];
    if (SaysOver(op) && *op.answered < lease.SurelyUntil()) {
      findings.Violated(ClientRule::kI7,
                        LeaseText(lease) + " was reported as ended (" + core::CauseName(op.cause) +
                            ") " + Ago(lease.SurelyUntil() - *op.answered) +
                            " before its promised deadline",
                        {number, lease.promise_op});
    }
  }
}

// Returns whether the lease was granted the fence that the write presents to its guard.
bool HasFenceOf(const LeaseEntry& lease, const ClientOp& write) {
  if (write.guard_slot.has_value()) {
    return lease.hold.has_value() && lease.hold->slot == write.guard_slot &&
           write.token == lease.token;
  }
  return write.token == (lease.hold.has_value() ? lease.hold->generation : lease.token);
}

}  // namespace

void CheckPromises(const ClientBook& book, Findings& findings) {
  for (const ResourceEntry& resource : book.resources()) {
    const LeaseEntry* longest = nullptr;
    for (const std::size_t place : resource.leases) {
      const LeaseEntry& lease = book.leases()[place];
      findings.Checked(ClientRule::kI7);
      const bool is_exclusive = !lease.hold.has_value();
      if (is_exclusive && longest != nullptr && lease.answered < longest->SurelyUntil()) {
        findings.Violated(ClientRule::kI7,
                          LeaseText(lease) + " was granted " +
                              Ago(longest->SurelyUntil() - lease.answered) + " before " +
                              LeaseText(*longest) + " could have ended",
                          {lease.grant_op, longest->promise_op});
      }
      CheckEnds(book, lease, lease.ops, findings);
      if (is_exclusive && (longest == nullptr || lease.SurelyUntil() > longest->SurelyUntil())) {
        longest = &lease;
      }
    }
    for (const std::size_t place : resource.requests) {
      const RequestEntry& request = book.requests()[place];
      if (request.lease != kNoPlace) {
        CheckEnds(book, book.leases()[request.lease], request.asks, findings);
        CheckCancels(book, request, findings);
      }
    }
  }
  for (const SessionEntry& session : book.sessions()) {
    findings.Checked(ClientRule::kI7);
    const BootTime until = std::min(session.promised, session.may_end);
    for (const std::size_t number : session.ops) {
      const ClientOp& op = book.history()[number];
      if (op.kind != ClientOpKind::kOpenSession && op.answer == ClientAnswer::kNo &&
          op.answered.has_value() && *op.answered < until) {
        findings.Violated(ClientRule::kI7,
                          std::string("a session was reported as ended (") +
                              core::CauseName(op.cause) + ") " + Ago(until - *op.answered) +
                              " before its promised deadline",
                          {number});
      }
    }
  }
}

void CheckClientDeadlines(const ClientBook& book, Findings& findings) {
  const auto& history = book.history();
  for (const ResourceEntry& resource : book.resources()) {
    for (const std::size_t number : resource.writes) {
      const ClientOp& write = history[number];
      if (!write.checked) {
        continue;
      }
      findings.Checked(ClientRule::kI8);
      const LeaseEntry* lease = book.FindLease(write);
      if (lease == nullptr || !HasFenceOf(*lease, write)) {
        findings.Violated(ClientRule::kI8,
                          "a client wrote with token " + std::to_string(write.token) +
                              ", which it was not granted",
                          {number});
        continue;
      }
      const LeaseEntry* successor = book.SuccessorOf(*lease);
      if (successor != nullptr && successor->answered < write.invoked) {
        findings.Violated(ClientRule::kI8,
                          "a client wrote with token " + std::to_string(write.token) + " after " +
                              std::to_string(successor->token) + " had been granted",
                          {number, successor->grant_op});
      } else if (write.invoked >= lease->promised_plain) {
        findings.Violated(ClientRule::kI8,
                          "a client wrote with token " + std::to_string(write.token) + " " +
                              Ago(write.invoked - lease->promised_plain) +
                              " after its promised deadline",
                          {number, lease->promise_op});
      }
    }
  }
}

}  // namespace holdfast::check
