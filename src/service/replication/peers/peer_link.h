// The connections of a node to its peers: requests on their way to the leader, and snapshots.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/grpc/queue.h"
#include "common/tls/tls_files.h"
#include "service/replication/ports.h"

namespace holdfast::peers {

// PEM texts; empty: no TLS. Peers prove themselves to each other.
struct PeerTls {
  tls::TlsFiles files;             // none: in plain text
  std::vector<std::string> names;  // in the nodes' certificates; empty: any that the CA has signed
  bool is_distant = false;         // The nodes are at several sites, so connecting takes longer.
  // Without certificates, only the account that has opened a connection can show that it is a node.
  bool requires_own_account = false;
};

// The metadata of a link that comes from another region: the name of that.
inline constexpr const char* kFromRegion = "holdfast-region";
// The metadata with the highest feature level that the caller supports.
inline constexpr const char* kCallerLevel = "holdfast-level";

// Called by the thread of the queue after OnPeerBroken, with the reason that gRPC gives.
using LinkEndHandler = std::function<void(std::uint64_t link, const std::string& reason)>;

// Links run on `queue`, which must outlive the port. `from_region`: the own one, if they go abroad.
std::unique_ptr<engine::PeerPort> MakePeerLink(engine::LinkSink& sink, rpc::Queue& queue,
                                               const PeerTls& tls,
                                               const std::string& from_region = {},
                                               LinkEndHandler on_end = {});

}  // namespace holdfast::peers
