// The list of the parts, each with its state. messages.h lists their messages.
#pragma once

#include <cstdint>
#include <utility>

#include "service/core/central/central_quota.h"
#include "service/core/domains/domains.h"
#include "service/core/domains/run_copies.h"
#include "service/core/identities/identities.h"
#include "service/core/inspection/inspection.h"
#include "service/core/keys/keys.h"
#include "service/core/kubernetes/lease_objects.h"
#include "service/core/locks/locks.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/quota/quota.h"
#include "service/core/recovery/recovery.h"
#include "service/core/requests/requests.h"
#include "service/core/runs/runs.h"
#include "service/core/sessions/sessions.h"

namespace holdfast::core {

struct Parts {
  Namespaces namespaces;
  Recovery recovery{namespaces};
  Requests requests{namespaces};
  Sessions sessions{namespaces, requests, recovery};
  Locks locks{namespaces, sessions, requests, recovery};
  CentralPools central_pools{namespaces};
  Quota quota{namespaces, recovery, central_pools};
  Keys keys{namespaces, requests, locks};
  Runs runs{namespaces, locks};
  RunCopies run_copies{namespaces, runs};
  Domains domains{namespaces, sessions, locks, run_copies};
  CentralQuota central{namespaces, central_pools, quota};
  LeaseObjects lease_objects{namespaces, locks};
  Identities identities;
  // It has no state, and so no place in the snapshot.
  Inspection inspection{namespaces, sessions, locks};

  // Calls `use` with all parts, in the order of their dependencies, which is also their order in
  // the snapshot. A new part must be added at the end.
  template <typename Self, typename Use>
  static decltype(auto) Give(Self& self, Use&& use) {
    return std::forward<Use>(use)(self.namespaces, self.requests, self.sessions, self.locks,
                                  self.quota, self.keys, self.domains, self.central,
                                  self.lease_objects, self.runs, self.identities, self.run_copies);
  }

  // Calls `act` with each part that exists at this feature level.
  template <typename Self, typename Act>
  static void ForEach(Self& self, std::uint32_t level, Act&& act) {
    const auto if_there = [&](auto& part) {
      if (part.kFirstLevel <= level) {
        act(part);
      }
    };
    Give(self, [&](auto&... part) { (if_there(part), ...); });
  }
};

}  // namespace holdfast::core
