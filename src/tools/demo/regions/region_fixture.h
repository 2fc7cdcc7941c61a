// The processes of `holdfast region demo`, on loopback: two regions, each with two nodes over an
// etcd of its own, and a global tier with two voters in each region and one in a witness site.
#pragma once

#include <array>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "common/process/local_server.h"
#include "tools/demo/fault_proxy.h"

namespace holdfast::cli {

inline constexpr std::array kDemoRegions{"frankfurt", "virginia"};

class RegionStage {
 public:
  static constexpr int kWitness = 2;  // sites 0 and 1 are the regions
  static constexpr Duration kRoundTrip = Millis(150);

  // The processes run when it returns, and have yet to find each other. They die with the thread.
  static Result<std::unique_ptr<RegionStage>> Start();

  // For clients in that region.
  const std::vector<std::string>& endpoints(int region) const { return At(region).endpoints; }
  void SetCut(int a, int b, bool cut) { wan_.SetCut(a, b, cut); }
  // Everything of the region stands still, and goes on later as if nothing had been.
  void SetDark(int region, bool dark);
  // The end of what the nodes have logged.
  std::string Logged() const;

 private:
  struct Site {
    std::vector<std::string> endpoints;
    std::vector<pid_t> processes;
  };

  RegionStage(bench::ScratchDirectory directory, std::vector<int> ports);
  const Site& At(int site) const { return sites_[static_cast<std::size_t>(site)]; }
  int TakePort();
  // An address in the site `to`, as callers in `from` reach it.
  Result<std::string> Way(int from, int to, int target);
  Status Run(int site, const std::string& name, std::vector<std::string> command);
  Status RunEtcd(int site, const std::string& name, int client, int peer,
                 const std::string& advertised, const std::vector<std::string>& more);
  Status StartTier();
  Status StartRegion(int region);

  bench::ScratchDirectory directory_;
  std::vector<int> ports_;
  Wan wan_{kRoundTrip / 2};
  std::array<Site, 3> sites_;
  std::vector<std::pair<int, int>> voters_;  // site, port for clients
  std::list<bench::LocalServer> processes_;
};

}  // namespace holdfast::cli
