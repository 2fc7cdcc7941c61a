// The thin shell around a region::Border: its connection to the global tier, its links to the other
// regions, and a thread that looks how the tier's voters are.
#pragma once

#include <memory>

#include "common/grpc/queue.h"
#include "holdfast/result.h"
#include "service/region/transport.h"
#include "service/replication/etcd/client.h"
#include "service/replication/peers/peer_link.h"
#include "service/replication/replicated_runner.h"

namespace holdfast::server {

struct RegionSetup {
  region::Options options;
  etcd::ClientOptions tier;
  peers::PeerTls tls;
};

// Waits for nothing. `queue` and `clock` must outlive the annex.
Result<std::unique_ptr<engine::Annex>> MakeRegionShell(const engine::AnnexSite& site,
                                                       rpc::Queue& queue, Clock& clock,
                                                       const RegionSetup& setup);

}  // namespace holdfast::server
