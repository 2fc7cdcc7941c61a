// What a node does for its peers: takes the requests that standbys pass on, and gives them
// snapshots. A listener of its own, which clients have no business with.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/grpc/queue.h"
#include "holdfast/result.h"
#include "service/replication/peers/peer_link.h"
#include "service/replication/replicated_runner.h"

namespace holdfast::peers {

// Adds to a reply what the leader's process knows besides the state, before it goes to a peer. It
// is called by whichever thread drives the engine.
using ReplyCompleter = std::function<void(engine::Reply&)>;

class PeerServer {
 public:
  // Requests of standbys are served by the thread of `queue`. kUnavailable when it cannot listen.
  // `runner` and `queue` must outlive it.
  static Result<std::unique_ptr<PeerServer>> Start(engine::ReplicatedRunner& runner,
                                                   rpc::Queue& queue, const std::string& listen,
                                                   const PeerTls& tls,
                                                   ReplyCompleter complete = {});
  virtual ~PeerServer() = default;
  // Reads the certificate again, for links that come. After an error the old one stays.
  virtual Status ReloadTls() = 0;
  // See PeerGate::SetNames. Links that are open stay open.
  virtual Status SetPeerNames(std::vector<std::string> names) = 0;
  // Ends every link. Idempotent.
  virtual void Stop() = 0;
};

}  // namespace holdfast::peers
