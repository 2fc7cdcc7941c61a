// One process of a simulated region: its border, the ways from there to the tier and to other
// regions, and a look at everything that it answers as the leader.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "tools/sim/multi_region.h"
#include "tools/sim/node.h"

namespace holdfast::sim {

class GlobeNode final : public engine::Annex, private region::Port {
 public:
  GlobeNode(Globe& globe, int region, Node& node, const region::Options& options);
  ~GlobeNode() override;
  GlobeNode(const GlobeNode&) = delete;
  GlobeNode& operator=(const GlobeNode&) = delete;

  void Take(engine::EngineInput&& input, engine::Source source,
            engine::EngineOutput& output) override;
  void Advance() override;
  void Review(engine::EngineOutput& output) override;
  BootTime NextWake() const override { return border_.NextWake(); }
  engine::RegionStats Stats() const override { return border_.Stats(); }

  const region::Border& border() const { return border_; }
  engine::WatchHub& watches() { return *node_.watches; }
  // What the tier has that its watch has not told.
  void PushNews();
  void EndWatch();

 private:
  struct Link;
  struct Asked {
    check::DomainRules::Lock lock;
    Id128 lease{};  // of a renewal
    BootTime at{};
  };

  void Send(std::uint64_t call, const etcd::Txn& txn, Duration timeout) override;
  void Watch(std::uint64_t watch, etcd::Revision from) override;
  void StopWatch() override { watch_ = 0; }
  void Connect(const std::string& region, std::uint64_t link, const std::string& address) override;
  void Send(const std::string& region, std::uint64_t link, std::string frame) override;
  void Close(const std::string& region) override;

  // Runs `input` in this process after `delay`, if it is still there then.
  std::function<void(Duration, std::function<void(region::Border&)>)> Poster();
  void Note(const engine::EngineInput& input);
  void Check(const engine::Home& home, const Asked* asked, const engine::Reply& reply);

  Globe& globe_;
  const int region_;
  Node& node_;
  std::uint64_t watch_ = 0;
  etcd::Revision watch_from_ = 0;
  std::map<std::string, std::shared_ptr<Link>> links_;
  std::map<std::pair<engine::FrontId, std::uint64_t>, Asked> asked_;
  region::Border border_;
};

}  // namespace holdfast::sim
