// Fault injection, so that tests of clients can provoke rare errors. A rule is one line, such as
// `conflict op=PutItem table=orders key=p="a" nth=3`. The injector only counts and selects, and is
// deterministic: the same sequence of requests gets the same faults.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb_server {

enum class FaultKind {
  kConflict,    // Another transaction has locked the item.
  kInProgress,  // A transaction with the same token is running.
  kThrottle,
  kError,       // Status 500, and the request is not executed.
  kErrorAfter,  // Status 500, after the request is executed.
  kDrop,        // The connection closes, and the request is not executed.
  kDropAfter,   // The connection closes after the request is executed.
  kDelay,
  kHold  // The transaction is held until it is released.
};

struct Fault {
  FaultKind kind = FaultKind::kError;
  Duration delay{0};       // for kDelay, and for a kHold that releases itself
  std::size_t target = 0;  // the index of the matching target in the RequestSummary
};

// The properties of a request that rules can match.
struct RequestSummary {
  struct Target {
    std::string table;
    std::string key;  // as text, such as `p="a",s=1`
  };
  std::string operation;
  std::vector<Target> targets;  // A transaction has one per action.
  std::string token;
  bool is_streams_api = false;
};

struct FaultRule {
  std::uint64_t id = 0;
  std::string text;  // the rule as the user wrote it
  Fault fault;
  std::string operation;  // An empty condition matches every request.
  std::string table;
  std::string key;
  std::string token;
  std::uint64_t nth = 0;  // 0 if not given
  std::uint64_t every = 0;
  std::uint64_t times = 0;

  std::uint64_t seen = 0;   // requests that matched the conditions
  std::uint64_t acted = 0;  // matching requests that got the fault
};

class FaultInjector {
 public:
  // Adds a rule and returns its id. For an invalid rule, kInvalidArgument explains the mistake.
  Result<std::uint64_t> Add(std::string_view text);
  // Returns false if there is no rule with this id.
  bool Remove(std::uint64_t id);
  void Clear() { rules_.clear(); }

  bool empty() const { return rules_.empty(); }
  const std::vector<FaultRule>& rules() const { return rules_; }

  // Returns the fault to inject, if any. Every matching rule counts the request, and the first one
  // that is due provides the fault.
  std::optional<Fault> Evaluate(const RequestSummary& summary);

 private:
  std::vector<FaultRule> rules_;
  std::uint64_t last_id_ = 0;
};

}  // namespace holdfast::dynamodb_server
