// What simulated clients asked and were told, attempt by attempt, for tools/check/client_history.h:
// it judges what can be seen from outside, without the log that the other checks look at.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "client/library/machine.h"
#include "common/base/time.h"
#include "tools/check/client_history.h"

namespace holdfast::sim {

class ClientLog {
 public:
  // The attempt's number here, for Ended. An attempt that never ends stays open.
  std::size_t Asked(const std::string& client, const client::Request& request, BootTime now);
  void Ended(std::size_t number, const std::variant<client::Reply, client::Failure>& how,
             BootTime now);

  // The answer to this attempt came from the region of a domain, and not from a local namespace.
  void AnsweredByDomain(std::size_t number) { by_domain_.insert(number); }

  // The first rule that the history breaks, or empty; `undecided` counts what the search left open.
  std::string Judge(std::uint64_t& undecided) const;
  const std::vector<check::ClientOp>& all() const { return ops_; }
  // The attempts that may have reached a domain, or a local namespace. An alias can send the same
  // client to both, so an attempt without an answer is in both lists.
  std::vector<check::ClientOp> Attempts(bool of_domain) const;
  // What the checker must allow for in a simulation.
  static check::ClientCheckOptions CheckOptions();

 private:
  std::vector<check::ClientOp> ops_;
  std::set<std::size_t> by_domain_;
};

}  // namespace holdfast::sim
