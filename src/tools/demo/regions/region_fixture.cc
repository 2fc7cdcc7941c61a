#include "tools/demo/regions/region_fixture.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/process/free_port.h"
#include "common/process/program_path.h"

namespace holdfast::demo {
namespace {

constexpr int kNodesPerRegion = 2;
constexpr int kPortCount = 32;  // That is enough for all listeners of all processes.
constexpr int kWitnessSite = kRegionCount;
constexpr std::array kGlobalMemberSites{0, 0, 1, 1, kWitnessSite};

std::string JoinWithCommas(const std::vector<std::string>& words) {
  return fmt::format("{}", fmt::join(words, ","));
}

}  // namespace

RegionFixture::RegionFixture(std::unique_ptr<Fixture> fixture, std::vector<int> free_ports)
    : fixture_(std::move(fixture)), free_ports_(std::move(free_ports)) {}

Result<std::unique_ptr<RegionFixture>> RegionFixture::Start() {
  if (!bench::ProgramExists("etcd")) {
    return UnavailableError("the demo needs etcd, which was not found: apt install etcd-server");
  }
  auto fixture = Fixture::Create();
  auto ports = bench::FreePorts(kPortCount);
  if (!fixture.ok() || !ports.ok()) {
    return fixture.ok() ? ports.error() : fixture.error();
  }
  std::unique_ptr<RegionFixture> regions(new RegionFixture(std::move(*fixture), std::move(*ports)));
  HF_RETURN_IF_ERROR(regions->StartGlobalEtcd());
  for (int region = 0; region < kRegionCount; ++region) {
    HF_RETURN_IF_ERROR(regions->StartRegion(region));
  }
  return regions;
}

int RegionFixture::TakePort() {
  HF_CHECK(!free_ports_.empty(), "kPortCount covers all listeners");
  const int port = free_ports_.back();
  free_ports_.pop_back();
  return port;
}

Result<std::string> RegionFixture::AddRoute(Link link, int port) {
  if (link.client_site == link.server_site) {
    return LoopbackAddress(port);
  }
  return proxy_.AddRoute(LoopbackAddress(port), link);
}

Status RegionFixture::StartProcess(int site, const std::string& name,
                                   std::vector<std::string> command) {
  const Result<Process*> process = fixture_->Start({.name = name, .command = std::move(command)});
  if (!process.ok()) {
    return process.error();
  }
  sites_[static_cast<std::size_t>(site)].processes.push_back(*process);
  return {};
}

Status RegionFixture::StartEtcd(int site, const std::string& name, int client_port, int peer_port,
                                const std::string& advertised,
                                const std::vector<std::string>& more_arguments) {
  std::vector<std::string> command{"etcd",
                                   "--name=" + name,
                                   "--data-dir=" + fixture_->PathOf(name),
                                   "--listen-client-urls=http://" + LoopbackAddress(client_port),
                                   "--advertise-client-urls=http://" + LoopbackAddress(client_port),
                                   "--listen-peer-urls=http://" + LoopbackAddress(peer_port),
                                   "--initial-advertise-peer-urls=http://" + advertised};
  command.insert(command.end(), more_arguments.begin(), more_arguments.end());
  return StartProcess(site, name, std::move(command));
}

// An etcd member has one peer address for callers from all sites. Members include their own address
// in their requests, and the proxy uses that to tell which site a caller is in.
Status RegionFixture::StartGlobalEtcd() {
  std::vector<int> peer_ports;
  std::vector<std::string> advertised;
  std::vector<std::string> members;
  for (const int site : kGlobalMemberSites) {
    peer_ports.push_back(TakePort());
    HF_ASSIGN_OR_RETURN(const std::string route, AddRoute({kUnknownSite, site}, peer_ports.back()));
    proxy_.IdentifyClientsBy("http://" + route, site);
    members.push_back(fmt::format("voter{}=http://{}", members.size(), route));
    advertised.push_back(route);
    global_members_.push_back({site, TakePort()});
  }
  for (std::size_t i = 0; i < global_members_.size(); ++i) {
    HF_RETURN_IF_ERROR(
        StartEtcd(global_members_[i].site, fmt::format("voter{}", i),
                  global_members_[i].client_port, peer_ports[i], advertised[i],
                  {"--initial-cluster=" + JoinWithCommas(members), "--heartbeat-interval=150",
                   "--election-timeout=1500", "--pre-vote"}));
  }
  return {};
}

Status RegionFixture::StartRegion(int region) {
  const std::string name = RegionName(region);
  // The nodes list the members of the global etcd nearest first.
  std::vector<std::string> global_endpoints;
  for (const int nearest : {region, kWitnessSite, 1 - region}) {
    for (const auto& [site, port] : global_members_) {
      if (site == nearest) {
        const Result<std::string> route = AddRoute({region, site}, port);
        if (!route.ok()) {
          return route.error();
        }
        global_endpoints.push_back(*route);
      }
    }
  }
  std::vector<int> node_ports;
  std::vector<std::string> remote_addresses;
  for (int node = 0; node < kNodesPerRegion; ++node) {
    const Result<std::string> route =
        AddRoute({1 - region, region}, node_ports.emplace_back(TakePort()));
    if (!route.ok()) {
      return route.error();
    }
    remote_addresses.push_back(*route);
  }
  const int etcd_port = TakePort();
  const int peer_port = TakePort();
  Status started =
      StartEtcd(region, name, etcd_port, peer_port, LoopbackAddress(peer_port),
                {"--initial-cluster=" + name + "=http://" + LoopbackAddress(peer_port)});
  for (std::size_t i = 0; i < node_ports.size() && started.ok(); ++i) {
    const std::string node = fmt::format("{}-{}", name, i);
    const std::string endpoint = LoopbackAddress(TakePort());
    sites_[static_cast<std::size_t>(region)].endpoints.push_back(endpoint);
    started = StartProcess(region, node,
                           {cli::ProgramPath(), "server", "--data-dir", fixture_->PathOf(node),
                            "--listen", endpoint, "--etcd", LoopbackAddress(etcd_port), "--node",
                            node, "--node-listen", LoopbackAddress(node_ports[i]), "--region", name,
                            "--global", JoinWithCommas(global_endpoints), "--set",
                            "global.addresses=" + JoinWithCommas(remote_addresses)});
  }
  return started;
}

void RegionFixture::SetPartitioned(bool partitioned) {
  proxy_.SetLinkState(partitioned ? LinkState::kStalled : LinkState::kUp, {0, 1});
}

void RegionFixture::SetFrozen(int region, bool frozen) {
  for (const Process* process : sites_[static_cast<std::size_t>(region)].processes) {
    process->SetFrozen(frozen);
  }
}

std::string RegionFixture::ReadLogTails() const {
  constexpr std::size_t kBytes = 600;
  std::string all;
  for (const char* region : kDemoRegions) {
    const Result<std::string> text =
        ReadTextFile(fixture_->PathOf(fmt::format("{}-0.log", region)));
    all += text.ok() ? "\n" + text->substr(text->size() - std::min(text->size(), kBytes)) : "";
  }
  return all;
}

}  // namespace holdfast::demo
