// Says in plain words what needs an operator's attention, and what to do next. The console,
// `status` and `doctor` all show these texts. docs/operating/alerts.md lists the codes. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/auth/directory.h"
#include "common/base/time.h"
#include "service/engine/status.h"

namespace holdfast::v1 {
class GetStatusResponse;
}  // namespace holdfast::v1

namespace holdfast::api {

// Derives the alarms of a node from the other fields of its status. `member` is null for a single
// server and for an agent.
void AddAlarms(const engine::MemberStatus* member, WallTime now, v1::GetStatusResponse& status);

// Returns the running nodes whose configuration has other identities than this node's. In both
// functions, `member` is null for a single server.
std::vector<std::string> NodesWithOtherIdentities(const engine::MemberStatus* member,
                                                  const auth::FileIdentities& files);
// Adds the alarms about the identities in this node's configuration.
void AddIdentityAlarms(const engine::MemberStatus* member, const auth::FileIdentities& files,
                       v1::GetStatusResponse& status);

// `node` is empty for a single server. AddAlarms covers the other nodes of a cluster.
void AddMachineAlarms(const std::string& node,
                      const std::vector<journal::etcd::MachineAlarm>& alarms,
                      v1::GetStatusResponse& status);
// `node` is empty for a single server. AddAlarms covers the nodes of a cluster.
void AddDamagedSnapshotAlarm(const std::string& node, v1::GetStatusResponse& status);

// Returns the next step for an alarm of a region, whose leader may run a later release with codes
// that this one does not know.
const char* NextStepForRegionAlarm(std::string_view code);

}  // namespace holdfast::api
