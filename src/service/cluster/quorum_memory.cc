#include "service/cluster/quorum_memory.h"

namespace holdfast::cluster {

void QuorumMemory::Update(const Observation& seen, BootTime now, LocalFacts& local) {
  const Membership& own = local.membership;
  if (cluster_ != own.cluster) {
    // The callers that led to an overlooked quorum are forgotten at a restart, so that quorum gets
    // the whole time to call again.
    const bool resumes_recovery = !cluster_.has_value() && own.cluster.generation > 0;
    overlooked_ = resumes_recovery ? local.overlooked_voter : "";
    overlooked_seen_at_ = now;
    // After a start, the listed machines get the same time to form a quorum.
    cluster_ = own.cluster;
    voters_ = own.machines;
    voters_seen_at_ = now;
  }
  if (seen.view.has_value() && seen.view->etcd_id == own.cluster.etcd_id) {
    voters_ = seen.view->VotingMachines();
    voters_seen_at_ = now;
  }
  if (const Report* quorum = seen.FindOverlookedQuorum(own); quorum != nullptr) {
    overlooked_ = quorum->membership.name;
    overlooked_seen_at_ = now;
  }
  local.recent_voters = now - voters_seen_at_ < kLife ? voters_ : Machines();
  local.overlooked_voter = now - overlooked_seen_at_ < kLife ? overlooked_ : "";
}

}  // namespace holdfast::cluster
