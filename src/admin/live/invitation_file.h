// The file that `holdfast cluster invite` writes on a machine, and with which a new workstation
// becomes the administrator of that machine's clusters.
#pragma once

#include <string>
#include <vector>

#include "admin/live/waiting.h"
#include "service/cluster/machines.h"

namespace holdfast::admin {

inline constexpr Duration kInvitationLife = std::chrono::hours(24);

// It is for one cluster.
struct Invitation {
  std::string cluster;  // As in Target::name.
  cluster::Machines machines;
  std::string certificate;  // That of an administrator, from a CA whose key no longer exists.
  std::string key;
  std::string node_ca;
};

// Makes the supervisors of this machine's cluster accept a new certificate, and so those of the
// global cluster if the machine has a voter. It waits for the machines that respond, and then
// writes the file.
Result<std::vector<Invitation>> Invite(const std::string& config, const std::string& path,
                                       Duration timeout, const Notify& notify);

Result<std::vector<Invitation>> ReadInvitations(const std::string& path);

}  // namespace holdfast::admin
