#include "service/cluster/invitations.h"

namespace holdfast::cluster {

std::vector<std::string> ChooseInvitations(const ClusterId& cluster, const Observation& seen) {
  std::vector<std::string> invitations;
  if (!seen.view.has_value() || seen.view->etcd_id != cluster.etcd_id) {
    return invitations;
  }
  for (const Contact& contact : seen.contacts) {
    if (!contact.report.has_value() || contact.report->invitation.empty() ||
        !IsListed(seen.view->machines, contact.machine)) {
      continue;
    }
    const Membership& theirs = contact.report->membership;
    const Member* member = seen.view->MemberOf(contact.machine);
    if (member != nullptr && !member->is_learner && member->id == theirs.member_id &&
        theirs.cluster == cluster) {
      invitations.push_back(contact.report->invitation);
    }
  }
  return invitations;
}

}  // namespace holdfast::cluster
