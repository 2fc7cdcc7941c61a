// Connects a region::RegionRouter to the real network: the global tier, and the gRPC links to other
// regions.
#pragma once

#include <memory>

#include "common/grpc/queue.h"
#include "holdfast/result.h"
#include "service/region/options.h"
#include "service/replication/etcd/client.h"
#include "service/replication/peers/peer_link.h"
#include "service/replication/replicated_runner.h"

namespace holdfast::server {

// What the [global] and [node] tables configure: the region, the client of the global tier, and the
// certificates for links to other regions.
struct RegionSetup {
  region::Options options;
  etcd::ClientOptions tier;
  peers::PeerTls tls;
  std::string voters_file;  // See TierConnection.
};

// Creates the interceptor without waiting for any connection. `queue` and `clock` must outlive it.
Result<std::unique_ptr<engine::RequestInterceptor>> MakeRegionRuntime(
    const engine::InterceptorContext& context, rpc::Queue& queue, Clock& clock,
    const RegionSetup& setup);

}  // namespace holdfast::server
