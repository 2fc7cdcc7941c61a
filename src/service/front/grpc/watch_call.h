// Locks.Watch, Elections.Observe and Quota.Listen: server streams that are fed by a watch hub. The
// hub's buffer is the only one: a client that does not read congests its stream, its buffer
// in the hub overflows, and it gets a gap. Admin.Backup is the same kind of stream, but is fed
// by a BackupSender.
#pragma once

#include "service/front/grpc/grpc_call.h"

namespace holdfast::grpc_front {

void StartWatchCall(front::Loop& loop, StreamPtr stream);
void StartObserveCall(front::Loop& loop, StreamPtr stream);
void StartOffersCall(front::Loop& loop, StreamPtr stream);
void StartBackupCall(front::Loop& loop, StreamPtr stream);

}  // namespace holdfast::grpc_front
