// Maps the request id of an acquire or a session open to the hold or local session that it created,
// so that a retry gets the same result as the first attempt.
//
// A finished hold or session stays in memory for late retries. This class bounds their number and
// tells their owner when to evict the oldest. Not thread-safe.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "agent/sessions/state.h"
#include "common/base/id.h"

namespace holdfast::sessions {

// The principal, the namespace and the request id.
using RequestKey = std::tuple<std::string, std::string, std::string>;

inline RequestKey MakeRequestKey(const SharedSession& shared, const std::string& request_id) {
  return {shared.principal, shared.name_space, request_id};
}

class RequestIndex {
 public:
  // How many finished holds and sessions are kept, together.
  static constexpr std::size_t kFinishedMax = 16'384;

  using Evict = std::function<void(const Id128&)>;

  // Returns the id of the hold or session that a request created.
  std::optional<Id128> Find(const RequestKey& key) const;
  void Add(RequestKey key, const Id128& id) { ids_[std::move(key)] = id; }
  // Forgets a request, unless its key has been reused for another object than `id`.
  void Remove(const RequestKey& key, const Id128& id);

  // Records that a hold or session is finished. `evict` runs after kFinishedMax later ones have
  // finished. It must delete the object and Remove its request.
  void MarkFinished(const Id128& id, Evict evict);

 private:
  std::map<RequestKey, Id128> ids_;
  std::deque<std::pair<Id128, Evict>> finished_;  // The oldest comes first.
};

}  // namespace holdfast::sessions
