#include "tools/verify/report.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>
#include <nlohmann/json.hpp>

namespace holdfast::verify {
namespace {

using check::ClientAnswer;
using check::ClientOp;
using check::ClientOpKind;
using Json = nlohmann::ordered_json;

constexpr std::size_t kViolationsShown = 20;

check::ClientVerdict VerdictFor(const History& history) {
  check::ClientCheckOptions options;
  options.request_memory = history.request_memory;
  options.lock_delay = history.lock_delay;
  return JudgeClientHistory(history.operations, options);
}

struct Counts {
  std::uint64_t grants = 0;
  std::uint64_t shared_grants = 0;
  std::uint64_t refusals = 0;
  std::uint64_t renewals = 0;
  std::uint64_t releases = 0;
  std::uint64_t writes = 0;
  std::uint64_t writes_refused = 0;
  std::uint64_t not_done = 0;
};

Counts Count(const History& history) {
  Counts counts;
  for (const ClientOp& op : history.operations) {
    const bool yes = op.answer == ClientAnswer::kYes;
    const bool no = op.answer == ClientAnswer::kNo;
    counts.not_done += op.answer == ClientAnswer::kNotDone ? 1 : 0;
    if (op.kind == ClientOpKind::kAcquire) {
      counts.grants += yes ? 1 : 0;
      counts.shared_grants += yes && op.hold.has_value() ? 1 : 0;
      counts.refusals += no ? 1 : 0;
    } else if (op.kind == ClientOpKind::kRenew) {
      counts.renewals += yes ? 1 : 0;
    } else if (op.kind == ClientOpKind::kRelease) {
      counts.releases += yes ? 1 : 0;
    } else if (op.kind == ClientOpKind::kWrite) {
      counts.writes += yes ? 1 : 0;
      counts.writes_refused += no ? 1 : 0;
    }
  }
  return counts;
}

// Returns why no rule for shared locks had anything to check, or nothing if one had.
std::optional<std::string> WhySharedUnchecked(const Report& report) {
  const auto& rules = report.verdict.rules;
  if (std::any_of(rules.begin() + check::kFirstSharedClientRule, rules.end(),
                  [](const check::RuleFigures& rule) { return rule.checked > 0; })) {
    return std::nullopt;
  }
  return report.run.has_value() && !report.run->why_not_shared.empty()
             ? report.run->why_not_shared
             : "the history has no shared grant";
}

std::size_t RulesShown(const Report& report) {
  return WhySharedUnchecked(report) ? check::kFirstSharedClientRule : check::kClientRules;
}

BootTime BeginOf(const History& history) {
  BootTime begin = BootTime::max();
  for (const ClientOp& op : history.operations) {
    begin = std::min(begin, op.invoked);
  }
  return history.operations.empty() ? BootTime{} : begin;
}

double SecondsOf(Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

// Lines of the history file; the header is the first.
std::vector<std::size_t> LinesOf(const check::ClientViolation& violation) {
  std::vector<std::size_t> lines;
  for (const std::size_t op : violation.ops) {
    lines.push_back(op + 2);
  }
  return lines;
}

const char* RuleMeaning(check::ClientRule rule) {
  switch (rule) {
    case check::ClientRule::kI1:
      return "a lock never has two exclusive leases at once";
    case check::ClientRule::kI2:
      return "tokens increase across all resources and are unique";
    case check::ClientRule::kI3:
      return "a resource never accepts a token below one it has seen";
    case check::ClientRule::kI4:
      return "an old lease ID has no effect";
    case check::ClientRule::kI6:
      return "a request ID always gets the same result";
    case check::ClientRule::kI7:
      return "no lease ends earlier than promised";
    case check::ClientRule::kI8:
      return "no client acts after its own deadline";
    case check::ClientRule::kSession:
      return "a session that has ended never becomes valid again";
    case check::ClientRule::kElection:
      return "observers see leaders in order";
    case check::ClientRule::kLinearizable:
      return "all responses fit one sequential order";
    case check::ClientRule::kMode:
      return "a grant has the requested mode, limit and permits";
    case check::ClientRule::kCompatibility:
      return "no writer holds a lock beside a reader";
    case check::ClientRule::kLimit:
      return "the permits in use exceed no holder's limit";
    case check::ClientRule::kSlot:
      return "a slot has one holder at a time, and its tokens rise";
    case check::ClientRule::kOrder:
      return "no later request overtakes an attached waiter";
    case check::ClientRule::kFence:
      return "readers share a generation between the writers' tokens";
  }
  return "";
}

std::string ViolationText(const check::ClientViolation& violation, BootTime begin) {
  std::string lines;
  for (const std::size_t line : LinesOf(violation)) {
    lines += (lines.empty() ? "" : ", ") + std::to_string(line);
  }
  return fmt::format("  {} at {:.3f} s{}{}: {} (lines {})\n", ClientRuleName(violation.rule),
                     SecondsOf(violation.at - begin), violation.resource.empty() ? "" : ", ",
                     violation.resource, violation.text, lines);
}

}  // namespace

Report Judge(History history) {
  Report report;
  report.verdict = VerdictFor(history);
  report.history = std::move(history);
  return report;
}

Report Judge(const WorkloadOptions& options, WorkloadResult result) {
  Report report = Judge(std::move(result.history));
  report.run = RunFigures{
      result.prefix,        options.clients, options.resources,          options.seed,
      result.lasted,        result.stopped,  result.late_writes_refused, result.unresolved,
      result.why_not_shared};
  return report;
}

const char* VerdictOf(const Report& report) {
  if (report.verdict.violated() > 0) {
    return "VIOLATED";
  }
  return report.verdict.undecided.empty() ? "SOUND" : "UNDECIDED";
}

std::string ToText(const Report& report) {
  const check::ClientVerdict& verdict = report.verdict;
  const Counts counts = Count(report.history);
  const BootTime begin = BeginOf(report.history);
  std::string text;
  if (const auto& run = report.run) {
    text += fmt::format("{:.1f} s{}, {} clients on {} resources under {}, seed {}\n",
                        SecondsOf(run->lasted), run->stopped ? " (stopped)" : "", run->clients,
                        run->resources, run->prefix, run->seed);
  }
  if (report.history.limit_reached) {
    text += "the limit of recorded operations was reached, so the run ended early\n";
  }
  text += fmt::format(
      "{} operations: {} grants, {} refusals, {} renewals, {} releases, {} writes, {} writes with "
      "an old token refused\n"
      "{} had no response, and the outcome of {} of them was determined later; {} had no "
      "effect\n\n",
      verdict.operations, counts.grants, counts.refusals, counts.renewals, counts.releases,
      counts.writes, counts.writes_refused, verdict.without_answer, verdict.resolved,
      counts.not_done);
  text += fmt::format("{:<14}{:>10}{:>10}\n", "rule", "checked", "violated");
  for (std::size_t i = 0; i < RulesShown(report); ++i) {
    const auto rule = static_cast<check::ClientRule>(i);
    text += fmt::format("{:<14}{:>10}{:>10}   {}\n", ClientRuleName(rule), verdict.rules[i].checked,
                        verdict.rules[i].violated, RuleMeaning(rule));
  }
  const std::optional<std::string> unchecked = WhySharedUnchecked(report);
  text += unchecked ? fmt::format("\nshared locks were not checked: {}\n", *unchecked)
                    : fmt::format("\n{} of the grants were shared\n", counts.shared_grants);
  if (verdict.violated() > 0) {
    text += "\nviolations, with their line numbers in the history\n";
    const std::size_t shown = std::min(kViolationsShown, verdict.violations.size());
    for (std::size_t i = 0; i < shown; ++i) {
      text += ViolationText(verdict.violations[i], begin);
    }
    if (verdict.violated() > shown) {
      text += fmt::format("  and {} more\n", verdict.violated() - shown);
    }
  }
  for (const check::UndecidedResource& undecided : verdict.undecided) {
    text += fmt::format("\nundecided: {}, {} responses, the search stopped after {} steps\n",
                        undecided.resource, undecided.operations, undecided.steps);
  }
  return text + fmt::format("\n{}\n", VerdictOf(report));
}

std::string ToJson(const Report& report) {
  const check::ClientVerdict& verdict = report.verdict;
  const Counts counts = Count(report.history);
  const BootTime begin = BeginOf(report.history);
  Json json;
  json["verdict"] = VerdictOf(report);
  if (const auto& run = report.run) {
    json["prefix"] = run->prefix;
    json["clients"] = run->clients;
    json["resources"] = run->resources;
    json["seed"] = run->seed;
    json["duration_ms"] = ToMillis(run->lasted);
    json["stopped"] = run->stopped;
    json["late_writes_refused"] = run->late_writes_refused;
    json["unresolved"] = run->unresolved;
  }
  json["limit_reached"] = report.history.limit_reached;
  json["operations"] = verdict.operations;
  json["grants"] = counts.grants;
  json["refusals"] = counts.refusals;
  json["renewals"] = counts.renewals;
  json["releases"] = counts.releases;
  json["writes"] = counts.writes;
  json["writes_refused"] = counts.writes_refused;
  json["not_done"] = counts.not_done;
  json["without_answer"] = verdict.without_answer;
  json["resolved"] = verdict.resolved;
  json["shared_grants"] = counts.shared_grants;
  if (const std::optional<std::string> unchecked = WhySharedUnchecked(report)) {
    json["shared_not_checked"] = *unchecked;
  }
  json["rules"] = Json::array();
  for (std::size_t i = 0; i < RulesShown(report); ++i) {
    json["rules"].push_back({{"rule", ClientRuleName(static_cast<check::ClientRule>(i))},
                             {"checked", verdict.rules[i].checked},
                             {"violated", verdict.rules[i].violated}});
  }
  json["violations"] = Json::array();
  for (const check::ClientViolation& violation : verdict.violations) {
    json["violations"].push_back({{"rule", ClientRuleName(violation.rule)},
                                  {"namespace", violation.name_space},
                                  {"resource", violation.resource},
                                  {"text", violation.text},
                                  {"at_ms", ToMillis(violation.at - begin)},
                                  {"lines", LinesOf(violation)}});
  }
  json["undecided"] = Json::array();
  for (const check::UndecidedResource& undecided : verdict.undecided) {
    json["undecided"].push_back({{"namespace", undecided.name_space},
                                 {"resource", undecided.resource},
                                 {"operations", undecided.operations},
                                 {"steps", undecided.steps}});
  }
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace holdfast::verify
