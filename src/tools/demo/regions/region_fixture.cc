#include "tools/demo/regions/region_fixture.h"

#include <csignal>
#include <filesystem>
#include <utility>

#include <fmt/format.h>

#include "common/base/errors.h"
#include "common/base/text_file.h"
#include "common/process/free_port.h"
#include "common/process/program_path.h"

namespace holdfast::cli {
namespace {

constexpr int kNodes = 2;
constexpr int kPorts = 48;
constexpr std::array kSitesOfVoters{0, 0, 1, 1, RegionStage::kWitness};

std::string Loopback(int port) {
  return fmt::format("127.0.0.1:{}", port);
}

std::string Joined(const std::vector<std::string>& words) {
  return fmt::format("{}", fmt::join(words, ","));
}

}  // namespace

RegionStage::RegionStage(bench::ScratchDirectory directory, std::vector<int> ports)
    : directory_(std::move(directory)), ports_(std::move(ports)) {}

Result<std::unique_ptr<RegionStage>> RegionStage::Start() {
  if (!bench::ProgramExists("etcd")) {
    return UnavailableError("the demonstration needs the program etcd: apt install etcd-server");
  }
  std::error_code ignored;
  auto directory = bench::ScratchDirectory::Create(std::filesystem::temp_directory_path(ignored));
  auto ports = bench::FreePorts(kPorts);
  if (!directory.ok() || !ports.ok()) {
    return directory.ok() ? ports.error() : directory.error();
  }
  std::unique_ptr<RegionStage> stage(new RegionStage(std::move(*directory), std::move(*ports)));
  Status started = stage->StartTier();
  for (int region = 0; region < kWitness && started.ok(); ++region) {
    started = stage->StartRegion(region);
  }
  if (!started.ok()) {
    return started.error();
  }
  stage->wan_.Start();
  return stage;
}

int RegionStage::TakePort() {
  const int port = ports_.back();
  ports_.pop_back();
  return port;
}

Result<std::string> RegionStage::Way(int from, int to, int target) {
  if (from == to) {
    return Loopback(target);
  }
  const int port = TakePort();
  const Status added = wan_.Add(from, port, to, target);
  return added.ok() ? Result<std::string>(Loopback(port)) : added.error();
}

Status RegionStage::Run(int site, const std::string& name, std::vector<std::string> command) {
  auto started = bench::LocalServer::Start({.name = name,
                                            .command = std::move(command),
                                            .log_file = directory_.path() + "/" + name + ".log",
                                            .ready = [] { return true; },
                                            .stop_signal = SIGKILL});
  if (!started.ok()) {
    return started.error();
  }
  sites_[static_cast<std::size_t>(site)].processes.push_back(started->pid());
  processes_.push_back(std::move(*started));
  return {};
}

Status RegionStage::RunEtcd(int site, const std::string& name, int client, int peer,
                            const std::string& advertised, const std::vector<std::string>& more) {
  std::vector<std::string> command{"etcd",
                                   "--name=" + name,
                                   "--data-dir=" + directory_.path() + "/" + name,
                                   "--listen-client-urls=http://" + Loopback(client),
                                   "--advertise-client-urls=http://" + Loopback(client),
                                   "--listen-peer-urls=http://" + Loopback(peer),
                                   "--initial-advertise-peer-urls=http://" + advertised};
  command.insert(command.end(), more.begin(), more.end());
  return Run(site, name, std::move(command));
}

// Members of etcd name their own address in what they send each other: so the links know the
// caller.
Status RegionStage::StartTier() {
  std::vector<int> peers;
  std::vector<std::string> advertised;
  std::vector<std::string> members;
  for (const int site : kSitesOfVoters) {
    peers.push_back(TakePort());
    const Result<std::string> way = Way(Wan::kAnySite, site, peers.back());
    if (!way.ok()) {
      return way.error();
    }
    wan_.Recognise("http://" + *way, site);
    members.push_back(fmt::format("voter{}=http://{}", members.size(), *way));
    advertised.push_back(*way);
    voters_.emplace_back(site, TakePort());
  }
  Status started;
  for (std::size_t i = 0; i < voters_.size() && started.ok(); ++i) {
    started = RunEtcd(voters_[i].first, fmt::format("voter{}", i), voters_[i].second, peers[i],
                      advertised[i],
                      {"--initial-cluster=" + Joined(members), "--heartbeat-interval=150",
                       "--election-timeout=1500", "--pre-vote"});
  }
  return started;
}

Status RegionStage::StartRegion(int region) {
  const std::string name = kDemoRegions[static_cast<std::size_t>(region)];
  std::vector<std::string> tier;
  for (const int nearest : {region, kWitness, 1 - region}) {
    for (const auto& [site, port] : voters_) {
      if (site == nearest) {
        const Result<std::string> way = Way(region, site, port);
        if (!way.ok()) {
          return way.error();
        }
        tier.push_back(*way);
      }
    }
  }
  std::vector<int> listeners;
  std::vector<std::string> from_abroad;
  for (int node = 0; node < kNodes; ++node) {
    const Result<std::string> way = Way(1 - region, region, listeners.emplace_back(TakePort()));
    if (!way.ok()) {
      return way.error();
    }
    from_abroad.push_back(*way);
  }
  const int etcd = TakePort();
  const int peer = TakePort();
  Status started = RunEtcd(region, name, etcd, peer, Loopback(peer),
                           {"--initial-cluster=" + name + "=http://" + Loopback(peer)});
  for (std::size_t i = 0; i < listeners.size() && started.ok(); ++i) {
    const std::string node = fmt::format("{}-{}", name, i);
    const std::string endpoint = Loopback(TakePort());
    sites_[static_cast<std::size_t>(region)].endpoints.push_back(endpoint);
    started = Run(region, node,
                  {ProgramPath(), "server", "--data-dir", directory_.path() + "/" + node,
                   "--listen", endpoint, "--etcd", Loopback(etcd), "--node", node, "--node-listen",
                   Loopback(listeners[i]), "--region", name, "--global", Joined(tier), "--set",
                   "global.addresses=" + Joined(from_abroad)});
  }
  return started;
}

void RegionStage::SetDark(int region, bool dark) {
  for (const pid_t process : At(region).processes) {
    kill(process, dark ? SIGSTOP : SIGCONT);
  }
}

std::string RegionStage::Logged() const {
  constexpr std::size_t kBytes = 600;
  std::string all;
  for (const char* region : kDemoRegions) {
    const Result<std::string> text =
        ReadTextFile(fmt::format("{}/{}-0.log", directory_.path(), region));
    all += text.ok() ? "\n" + text->substr(text->size() - std::min(text->size(), kBytes)) : "";
  }
  return all;
}

}  // namespace holdfast::cli
