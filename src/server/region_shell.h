// The thin shell around a region::Border: its connection to the global tier, its links to the other
// regions, and a thread that looks how the tier's voters are.
#pragma once

#include <memory>

#include "engine/replicated_runner.h"
#include "etcd/client.h"
#include "holdfast/result.h"
#include "peers/peer_link.h"
#include "region/ports.h"
#include "rpc/queue.h"

namespace holdfast::server {

struct RegionSetup {
  region::Options options;
  etcd::ClientOptions tier;
  peers::PeerTls tls;
};

// Waits for nothing. `queue` and `clock` must outlive the annex.
Result<std::unique_ptr<engine::Annex>> MakeRegionShell(const engine::AnnexSite& site,
                                                       rpc::Queue& queue, engine::Clock& clock,
                                                       const RegionSetup& setup);

}  // namespace holdfast::server
