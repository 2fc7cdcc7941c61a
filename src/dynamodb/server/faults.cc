// Parses fault rules and matches them against requests.
#include "dynamodb/server/faults.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/status_macros.h"
#include "common/base/suggest.h"
#include "common/base/text.h"
#include "common/base/value_text.h"

namespace holdfast::dynamodb_server {
namespace {

struct KindRow {
  std::string_view name;
  FaultKind kind;
  std::string_view operations;  // the operations it applies to; empty for all
};
constexpr std::array<KindRow, 11> kKinds = {{
    {"conflict", FaultKind::kConflict,
     "PutItem UpdateItem DeleteItem TransactWriteItems TransactGetItems"},
    {"in-progress", FaultKind::kInProgress, "TransactWriteItems"},
    {"throttle", FaultKind::kThrottle, ""},
    {"error", FaultKind::kError, ""},
    {"error-before", FaultKind::kError, ""},
    {"error-after", FaultKind::kErrorAfter, ""},
    {"drop", FaultKind::kDrop, ""},
    {"drop-before", FaultKind::kDrop, ""},
    {"drop-after", FaultKind::kDropAfter, ""},
    {"delay", FaultKind::kDelay, ""},
    {"hold", FaultKind::kHold, "TransactWriteItems"},
}};
constexpr std::array<std::string_view, 7> kConditions = {"op",  "table", "key",  "token",
                                                         "nth", "times", "every"};

Error InvalidRuleError(const std::string& message) {
  return InvalidArgument("fault", "KIND [op=OPERATION] [table=NAME] [key=NAME=VALUE] [nth=N] ...",
                         message);
}

// Returns the end of a message about an unknown word: a suggestion, or else all valid names.
template <typename Names>
std::string Suggestion(std::string_view word, const Names& names) {
  const std::string suggestion =
      DidYouMean(word, std::vector<std::string>(names.begin(), names.end()));
  return suggestion.empty() ? fmt::format(": choose one of {}", fmt::join(names, ", "))
                            : suggestion;
}

// Splits at the separator, but not within double quotes.
std::vector<std::string_view> Split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  bool quoted = false;
  std::size_t begin = 0;
  for (std::size_t i = 0; i <= text.size(); ++i) {
    if (i == text.size() || (text[i] == separator && !quoted)) {
      if (i > begin) {
        parts.push_back(text.substr(begin, i - begin));
      }
      begin = i + 1;
    } else if (text[i] == '"' && (i == 0 || text[i - 1] != '\\')) {
      quoted = !quoted;
    }
  }
  return parts;
}

std::string_view WithoutQuotes(std::string_view text) {
  const bool quoted = text.size() >= 2 && text.front() == '"' && text.back() == '"';
  return quoted ? text.substr(1, text.size() - 2) : text;
}

// `wanted` is NAME=VALUE or just VALUE. Quotes are optional, because a shell removes them.
bool MatchesAttribute(std::string_view wanted, std::string_view attribute) {
  std::string_view value = attribute;
  const std::string_view name = CutAt(value, '=');
  if (wanted == attribute || wanted == value || wanted == WithoutQuotes(value)) {
    return true;
  }
  return wanted.size() > name.size() && wanted.starts_with(name) && wanted[name.size()] == '=' &&
         wanted.substr(name.size() + 1) == WithoutQuotes(value);
}

bool MatchesKey(std::string_view wanted, std::string_view key) {
  const std::vector<std::string_view> attributes = Split(key, ',');
  const std::vector<std::string_view> parts = Split(wanted, ',');
  return std::all_of(parts.begin(), parts.end(), [&](std::string_view part) {
    return std::any_of(attributes.begin(), attributes.end(), [part](std::string_view attribute) {
      return MatchesAttribute(part, attribute);
    });
  });
}

bool AppliesTo(FaultKind kind, std::string_view operation) {
  const auto* row = std::find_if(kKinds.begin(), kKinds.end(),
                                 [kind](const KindRow& known) { return known.kind == kind; });
  const auto operations = Split(row->operations, ' ');
  return operations.empty() ||
         std::find(operations.begin(), operations.end(), operation) != operations.end();
}

// Returns the index of the first target that matches the rule, or nullopt if the request does not.
std::optional<std::size_t> Match(const FaultRule& rule, const RequestSummary& summary) {
  if (!(rule.operation.empty() || rule.operation == summary.operation) ||
      !(rule.token.empty() || rule.token == summary.token) ||
      !AppliesTo(rule.fault.kind, summary.operation)) {
    return std::nullopt;
  }
  if (rule.table.empty() && rule.key.empty()) {
    return 0;
  }
  const auto found =
      std::find_if(summary.targets.begin(), summary.targets.end(), [&](const auto& target) {
        return (rule.table.empty() || rule.table == target.table) &&
               (rule.key.empty() || MatchesKey(rule.key, target.key));
      });
  return found == summary.targets.end()
             ? std::nullopt
             : std::optional<std::size_t>(found - summary.targets.begin());
}

bool IsDue(const FaultRule& rule) {
  if (rule.nth > 0) {
    return rule.seen >= rule.nth && rule.acted < std::max<std::uint64_t>(rule.times, 1);
  }
  return (rule.times == 0 || rule.acted < rule.times) &&
         (rule.every == 0 || rule.seen % rule.every == 0);
}

Status ReadKind(std::string_view word, FaultRule& rule) {
  std::string_view value = word;
  const std::string_view name = CutAt(value, '=');
  const auto* row = std::find_if(kKinds.begin(), kKinds.end(),
                                 [name](const KindRow& known) { return known.name == name; });
  if (row == kKinds.end()) {
    std::vector<std::string_view> names;
    std::transform(kKinds.begin(), kKinds.end(), std::back_inserter(names),
                   [](const KindRow& known) { return known.name; });
    return InvalidRuleError(fmt::format("unknown fault \"{}\"{}", name, Suggestion(name, names)));
  }
  rule.fault.kind = row->kind;
  if (row->kind == FaultKind::kDelay || (row->kind == FaultKind::kHold && name != word)) {
    const std::optional<Duration> delay = ParseDuration(value);
    if (!delay.has_value() || value.empty()) {
      return InvalidRuleError("the fault needs a duration, such as " + std::string(row->name) +
                              "=200ms");
    }
    rule.fault.delay = *delay;
  } else if (name != word) {
    return InvalidRuleError(fmt::format("{} takes no value, but \"{}\" has one", name, word));
  }
  return {};
}

// The operations that a rule may name, in any letter case.
constexpr std::array<std::string_view, 23> kOperations = {"PutItem",
                                                          "GetItem",
                                                          "UpdateItem",
                                                          "DeleteItem",
                                                          "Query",
                                                          "Scan",
                                                          "BatchGetItem",
                                                          "BatchWriteItem",
                                                          "TransactWriteItems",
                                                          "TransactGetItems",
                                                          "CreateTable",
                                                          "UpdateTable",
                                                          "DeleteTable",
                                                          "DescribeTable",
                                                          "ListTables",
                                                          "TagResource",
                                                          "UntagResource",
                                                          "UpdateTimeToLive",
                                                          "DescribeTimeToLive",
                                                          "ListStreams",
                                                          "DescribeStream",
                                                          "GetShardIterator",
                                                          "GetRecords"};

Status ReadOperation(std::string_view value, FaultRule& rule) {
  const auto* found =
      std::find_if(kOperations.begin(), kOperations.end(),
                   [value](std::string_view known) { return Lower(known) == Lower(value); });
  if (found == kOperations.end()) {
    return InvalidRuleError(
        fmt::format("op takes one operation, not \"{}\"{}", value, Suggestion(value, kOperations)));
  }
  rule.operation = *found;
  return {};
}

Status ReadCondition(std::string_view word, FaultRule& rule) {
  std::string_view value = word;
  const std::string_view name = CutAt(value, '=');
  if (std::find(kConditions.begin(), kConditions.end(), name) == kConditions.end()) {
    return InvalidRuleError(
        fmt::format("unknown condition \"{}\"{}", name, Suggestion(name, kConditions)));
  }
  if (value.empty()) {
    return InvalidRuleError(fmt::format("{0} needs a value: {0}=...", name));
  }
  for (const auto& [text_name, text] :
       {std::pair("op", &rule.operation), std::pair("table", &rule.table),
        std::pair("key", &rule.key), std::pair("token", &rule.token)}) {
    if (name == text_name) {
      if (!text->empty()) {
        return InvalidRuleError(
            fmt::format("{} is given twice: add a separate rule for each value", name));
      }
      if (name == "op") {
        return ReadOperation(WithoutQuotes(value), rule);
      }
      *text = name == "key" ? value : WithoutQuotes(value);
      return {};
    }
  }
  const std::optional<std::uint64_t> count = ParseCount(value);
  if (!count.has_value() || *count == 0) {
    return InvalidRuleError(fmt::format("{} must be a positive integer, not \"{}\"", name, value));
  }
  (name == "nth" ? rule.nth : name == "times" ? rule.times : rule.every) = *count;
  return {};
}

}  // namespace

Result<std::uint64_t> FaultInjector::Add(std::string_view text) {
  const std::vector<std::string_view> words = Split(text, ' ');
  if (words.empty()) {
    return InvalidRuleError("a rule must begin with the kind of fault, such as conflict");
  }
  FaultRule rule;
  HF_RETURN_IF_ERROR(ReadKind(words.front(), rule));
  for (std::size_t i = 1; i < words.size(); ++i) {
    HF_RETURN_IF_ERROR(ReadCondition(words[i], rule));
  }
  if (rule.nth > 0 && rule.every > 0) {
    return InvalidRuleError("give either nth (one request) or every (repeatedly), but not both");
  }
  if (!rule.key.empty() && (rule.operation == "Query" || rule.operation == "Scan")) {
    return InvalidRuleError(
        fmt::format("{} does not address a single item, so key does not apply: use table=NAME",
                    rule.operation));
  }
  if (!rule.operation.empty() && !AppliesTo(rule.fault.kind, rule.operation)) {
    return InvalidRuleError(
        fmt::format("the fault {} does not apply to {}", words.front(), rule.operation));
  }
  rule.id = ++last_id_;
  rule.text = text;
  rules_.push_back(std::move(rule));
  return last_id_;
}

bool FaultInjector::Remove(std::uint64_t id) {
  return std::erase_if(rules_, [id](const FaultRule& rule) { return rule.id == id; }) > 0;
}

std::optional<Fault> FaultInjector::Evaluate(const RequestSummary& summary) {
  std::optional<Fault> injected;
  for (FaultRule& rule : rules_) {
    const std::optional<std::size_t> target = Match(rule, summary);
    if (!target.has_value()) {
      continue;
    }
    ++rule.seen;
    if (!injected.has_value() && IsDue(rule)) {
      ++rule.acted;
      injected = rule.fault;
      injected->target = *target;
    }
  }
  return injected;
}

}  // namespace holdfast::dynamodb_server
