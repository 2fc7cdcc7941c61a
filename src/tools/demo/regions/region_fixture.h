// The processes of `holdfast region demo`, all on loopback. Each of two regions has two nodes and
// an etcd of its own. The global etcd, which decides who owns a domain, has two members in each
// region and one in a witness site. Traffic between sites passes through a proxy that delays it.
#pragma once

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "tools/demo/fault_proxy.h"
#include "tools/demo/fixture.h"

namespace holdfast::demo {

// A region is identified by its index in this list, which is also the number of its site.
inline constexpr std::array kDemoRegions{"frankfurt", "virginia"};
inline constexpr int kRegionCount = static_cast<int>(kDemoRegions.size());

inline const char* RegionName(int region) {
  return kDemoRegions.at(static_cast<std::size_t>(region));
}

class RegionFixture {
 public:
  static constexpr Duration kRoundTrip = Millis(150);

  // Starts all processes, but does not wait until they have found each other.
  static Result<std::unique_ptr<RegionFixture>> Start();

  // Returns the addresses of the region's nodes, for clients in the same region.
  const std::vector<std::string>& endpoints(int region) const {
    return sites_.at(static_cast<std::size_t>(region)).endpoints;
  }
  // Stalls or heals the link between the two regions. Both still reach the witness.
  void SetPartitioned(bool partitioned);
  // Suspends all processes of the region, or lets them continue where they were.
  void SetFrozen(int region, bool frozen);
  // Returns the end of one node's log for each region, to explain an error.
  std::string ReadLogTails() const;

 private:
  struct Site {
    std::vector<std::string> endpoints;
    std::vector<Process*> processes;
  };
  struct GlobalMember {
    int site = 0;
    int client_port = 0;
  };

  RegionFixture(std::unique_ptr<Fixture> fixture, std::vector<int> free_ports);
  int TakePort();
  // Returns the address under which the link's clients reach `port` in its server site.
  Result<std::string> AddRoute(Link link, int port);
  Status StartProcess(int site, const std::string& name, std::vector<std::string> command);
  Status StartEtcd(int site, const std::string& name, int client_port, int peer_port,
                   const std::string& advertised, const std::vector<std::string>& more_arguments);
  Status StartGlobalEtcd();
  Status StartRegion(int region);

  FaultProxy proxy_{kRoundTrip / 2};
  const std::unique_ptr<Fixture> fixture_;
  std::vector<int> free_ports_;
  std::array<Site, kRegionCount + 1> sites_;  // The last site is the witness.
  std::vector<GlobalMember> global_members_;
};

}  // namespace holdfast::demo
