// The links of a node to the other regions: one to each, to any of its nodes, which passes requests
// on to its leader. As between a standby and its leader, nothing is ever sent twice
// (service/replication/forwarder.h). Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "service/region/transport.h"
#include "service/replication/forwarder.h"
#include "service/replication/link_handshake.h"

namespace holdfast::region {

class Abroad {
 public:
  // Nodes with different `spread` begin with different addresses of a region.
  Abroad(Port& port, std::size_t spread) : port_(port), spread_(spread) {}

  void Propose(const core::Region& to, engine::EngineInput&& input, engine::EngineOutput& output);
  // Of a request that was abandoned, or a front that is gone.
  void Withdraw(const engine::EngineInput& input, engine::EngineOutput& output);
  // After every turn.
  void Flush(BootTime now, engine::EngineOutput& output);
  // Ends the link; the next one goes to another node.
  void Break(const std::string& region, engine::EngineOutput& output);

  void OnFrame(std::uint64_t link, const std::string& frame, BootTime now,
               engine::EngineOutput& output);
  void OnBroken(std::uint64_t link, engine::EngineOutput& output);

 private:
  struct Way {
    engine::Forwarder forwarder;
    engine::LinkHandshake handshake;
    std::vector<std::string> addresses;
    std::size_t tries = 0;
    std::uint64_t link = 0;  // 0: none
    BootTime stays_until{};
  };
  using Ways = std::map<std::string, Way>;
  Ways::iterator FindLink(std::uint64_t link);

  Port& port_;
  const std::size_t spread_;
  Ways ways_;
  std::uint64_t last_link_ = 0;
};

}  // namespace holdfast::region
