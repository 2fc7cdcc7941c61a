// Faults on demand, so that a test of a client can meet on purpose what is rare: rules in one line
// each, such as `conflict op=PutItem table=orders key=p="a" nth=3`. Counts and decides only: the
// same requests in the same order meet the same faults.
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
  kConflict,    // another transaction holds the item
  kInProgress,  // the same token is running
  kThrottle,
  kError,       // 500, and nothing has happened
  kErrorAfter,  // 500, and it has happened
  kDrop,        // the connection ends, and nothing has happened
  kDropAfter,   // the connection ends, and it has happened
  kDelay,
  kHold  // a transaction is prepared, and waits to be released
};

struct Fault {
  FaultKind kind = FaultKind::kError;
  Duration delay{0};       // for kDelay, and for a kHold that ends by itself
  std::size_t target = 0;  // which of the subject's targets the rule means
};

// What a request is about.
struct Subject {
  struct Target {
    std::string table;
    std::string key;  // as text, such as `p="a",s=1`
  };
  std::string operation;
  std::vector<Target> targets;  // of a transaction, one for each action
  std::string token;
};

struct FaultRule {
  std::uint64_t id = 0;
  std::string text;  // as it was written
  Fault fault;
  std::string operation;  // empty conditions are always true
  std::string table;
  std::string key;
  std::string token;
  std::uint64_t nth = 0;  // 0: not given
  std::uint64_t every = 0;
  std::uint64_t times = 0;

  std::uint64_t seen = 0;   // requests that meet the conditions
  std::uint64_t acted = 0;  // of them, those that met the fault
};

class Faults {
 public:
  // The id of the rule. kInvalidArgument says what is wrong and what could be meant.
  Result<std::uint64_t> Add(std::string_view text);
  bool Remove(std::uint64_t id);
  void Clear() { rules_.clear(); }

  bool empty() const { return rules_.empty(); }
  const std::vector<FaultRule>& rules() const { return rules_; }

  // Every rule counts the request if it meets its conditions; the first whose turn it is decides.
  std::optional<Fault> Meet(const Subject& subject);

 private:
  std::vector<FaultRule> rules_;
  std::uint64_t last_id_ = 0;
};

}  // namespace holdfast::dynamodb_server
