// A node's links to the other regions. There is one link per region, to any of its nodes, and that
// node forwards the requests to its leader. A request is never sent twice: if its link breaks, it
// fails, and only its caller may retry (see engine::Forwarder). Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "service/region/transport.h"
#include "service/replication/forwarder.h"
#include "service/replication/link_handshake.h"

namespace holdfast::region {

// All methods append the replies that become known to `output`.
class RegionLinks {
 public:
  // `first_address` selects the address of a region that is tried first. Nodes use different
  // values to spread their links over the other region's nodes.
  RegionLinks(Transport& transport, std::size_t first_address)
      : transport_(transport), first_address_(first_address) {}

  // Queues a request for a region. The next Flush sends it. A request that the previous release
  // cannot decode waits for the link's handshake. It fails with kUnsupported if the other node is
  // too old.
  void Forward(const core::Region& to, engine::EngineInput&& input, engine::EngineOutput& output);
  // Tells all regions that a request was abandoned, or that its front is gone.
  void Abandon(const engine::EngineInput& input, engine::EngineOutput& output);
  // Opens the links that are needed and sends what is queued. Call it after every turn.
  void Flush(BootTime now, engine::EngineOutput& output);
  // Closes the link to a region and fails its requests. The next link goes to another node.
  void Disconnect(const std::string& region, engine::EngineOutput& output);

  void OnFrame(std::uint64_t link, const std::string& frame, BootTime now,
               engine::EngineOutput& output);
  void OnLinkBroken(std::uint64_t link, engine::EngineOutput& output);

 private:
  struct Channel {
    engine::Forwarder forwarder;
    engine::LinkHandshake handshake;
    std::vector<std::string> addresses;
    std::size_t attempts = 0;
    std::uint64_t link = 0;  // Zero while no link is open.
    BootTime keep_node_until{};
    std::uint32_t peer_level = 0;  // What the handshake of the open link has reported.
    std::vector<engine::EngineInput> awaiting_level;
  };
  using Channels = std::map<std::string, Channel>;
  Channels::iterator FindLink(std::uint64_t link);
  static void Queue(const std::string& region, Channel& channel, engine::EngineInput&& input,
                    engine::EngineOutput& output);

  Transport& transport_;
  const std::size_t first_address_;
  Channels channels_;  // By region.
  std::uint64_t last_link_ = 0;
};

}  // namespace holdfast::region
