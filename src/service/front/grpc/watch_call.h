// Locks.Watch, Elections.Observe and Quota.Listen: server streams that are fed by a watch hub. The
// hub's buffer is the only one: a client that does not read keeps one Write in flight, its buffer
// in the hub overflows, and it gets a gap. Admin.Backup is the same kind of stream, but is fed
// by a BackupSender.
#pragma once

#include <functional>

#include "service/front/loop.h"

namespace grpc {
class ServerContext;
template <class W>
class ServerAsyncWriter;
}  // namespace grpc

namespace holdfast::v1 {
class BackupChunk;
class BackupRequest;
class LeaderRequest;
class LeaderResponse;
class ListenRequest;
class OfferWaits;
class WatchRequest;
class WatchResponse;
}  // namespace holdfast::v1

namespace holdfast::grpc_front {

using AcceptWatch = std::function<void(grpc::ServerContext*, v1::WatchRequest*,
                                       grpc::ServerAsyncWriter<v1::WatchResponse>*, void* tag)>;
using AcceptObserver = std::function<void(grpc::ServerContext*, v1::LeaderRequest*,
                                          grpc::ServerAsyncWriter<v1::LeaderResponse>*, void* tag)>;
using AcceptOfferListener = std::function<void(
    grpc::ServerContext*, v1::ListenRequest*, grpc::ServerAsyncWriter<v1::OfferWaits>*, void* tag)>;
using AcceptBackup = std::function<void(grpc::ServerContext*, v1::BackupRequest*,
                                        grpc::ServerAsyncWriter<v1::BackupChunk>*, void* tag)>;

// Accept calls until the server shuts down.
void ListenForWatches(front::Loop& loop, AcceptWatch accept);
void ListenForObservers(front::Loop& loop, AcceptObserver accept);
void ListenForOfferListeners(front::Loop& loop, AcceptOfferListener accept);
void ListenForBackups(front::Loop& loop, AcceptBackup accept);

}  // namespace holdfast::grpc_front
