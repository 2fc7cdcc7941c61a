#include "service/replication/etcd/channel.h"

#include <grpcpp/create_channel.h>

#include "common/base/grpc_target.h"

namespace holdfast::etcd {
namespace {

// etcd ends connections that ping more often than every 5 s.
constexpr int kKeepaliveMs = 10'000;
constexpr int kKeepaliveTimeoutMs = 3'000;
constexpr int kConnectTimeoutMs = 1'000;
constexpr int kWideConnectTimeoutMs = 3'000;
constexpr int kReconnectMaxMs = 2'000;
// A member can come back at another IP address, as a pod does. gRPC's default is 30 s.
constexpr int kResolveIntervalMs = 1'000;

}  // namespace

std::shared_ptr<grpc::Channel> CreateEtcdChannel(
    const std::string& endpoint, const std::shared_ptr<grpc::ChannelCredentials>& how,
    bool wide_area) {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);  // A list or a watch may return many entries at once.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepaliveTimeoutMs);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);  // 0 means no limit.
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  // gRPC also uses this as the timeout of a connection attempt.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS,
                   wide_area ? kWideConnectTimeoutMs : kConnectTimeoutMs);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, kReconnectMaxMs);
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, kResolveIntervalMs);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);  // Only the journal knows what may be sent again.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // An HTTP proxy in the environment is not meant for etcd.
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return grpc::CreateCustomChannel(GrpcTargetOf(endpoint), how, arguments);
}

}  // namespace holdfast::etcd
