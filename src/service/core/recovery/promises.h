// How long clients may go on relying on a state after it was lost. Each part adds what it can have
// promised (Part::AddPromises), and the result is the command that begins the recovery.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "common/base/time.h"
#include "service/core/namespaces/policy.h"
#include "service/core/recovery/messages.h"
#include "service/core/terms.h"

namespace holdfast::core {

// What the operator says about a recovery.
struct RecoverySettings {
  Token token_floor = 0;
  Duration block{};  // `--block`: no block is shorter, unless no promise can be that long.
  // `--block-for-policy`: wait for the longest Redis expiry that the policies allow even if no
  // Redis lock is known. Every other limit of a policy is always waited for.
  bool block_for_policy = false;
};

// A block of locks that ends before a lock that the namespace's policy allows.
struct ShortBlock {
  std::string name;  // It is empty for the namespaces that the recovered state does not have.
  Duration covered{};
  Duration allowed{};
};

// Returns the blocks of `chosen` that end before those of `allowed`.
std::vector<ShortBlock> FindShortBlocks(const BeginRecovery& chosen, const BeginRecovery& allowed);

// Returns `first`, with each name blocked for as long as either of the two blocks it.
BeginRecovery LongerBlocks(const BeginRecovery& first, const BeginRecovery& second);

class Promises {
 public:
  // Only namespaces that were added get a block of their own. Domains have the rules of regions.
  void AddNamespace(NamespaceId id, const std::string& name, const Policy& policy);
  // A lease or session with this ttl may have been renewed in the lost state, whatever the policy.
  // An endless one blocks its namespace until an administrator lifts the block.
  void AddTtl(NamespaceId id, Duration ttl);
  // Redis clients have taken locks, which ttl_max does not bound, and lately asked for this expiry.
  // In the lost state they may have asked for any that a policy allows.
  void AddRedisLocks(Duration longest_expiry);
  // A quota agent may spend from this namespace for so long after its last renewal.
  void AddQuota(NamespaceId id, Duration length);
  // A namespace that this state does not have may have existed with a promise of this length.
  void AddUnlisted(Duration promise);

  // The blocks do not include a failover grace.
  BeginRecovery Plan(const RecoverySettings& settings) const;

 private:
  struct OfNamespace {
    std::string name;
    Duration ttl{};
    Duration lock_delay{};
    Duration allowed_redis_expiry{};
    Duration quota{};
    bool has_endless_locks = false;
  };

  absl::btree_map<NamespaceId, OfNamespace> namespaces_;
  bool has_redis_locks_ = false;
  Duration redis_expiry_{};
  Duration unlisted_{};
};

}  // namespace holdfast::core
