// The fault classes: which ones a seed has, and what each does. Those that spoil messages are
// shares (cluster.h, client.h); the others strike now and then.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "tools/scheduler/dice.h"
#include "tools/sim/client.h"
#include "tools/sim/cluster.h"
#include "tools/sim/server.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

class Faults {
 public:
  // Switches on a random subset of the classes that the site can have and that are not in
  // `without`. Exactly one of `cluster` and `server` is not null: the site itself.
  Faults(Site& site, Cluster* cluster, Server* server, std::vector<Client*> clients,
         const Dice& dice, const std::set<std::string>& without);

  const std::set<std::string>& enabled() const { return enabled_; }
  // Of the two kinds of messages, as the classes that are on have it.
  Nastiness DrawNastiness();
  ClientFaultRates DrawClientFaultRates();
  // To be called often.
  void StrikeWhatIsDue();
  // Everything that is down is started, clocks go right; messages are the caller's.
  void Heal();

  static const std::vector<std::string>& Classes();

 private:
  // Does the blow; false if nothing could be hit just now: then it tries again.
  using Strike = std::function<bool(Dice&)>;
  struct Blow {
    const char* name;
    Duration every;  // on average
    Strike strike;
    Dice dice;  // its own: to leave a class out changes nothing of the others
    BootTime due;
  };
  bool On(const std::string& name) const { return enabled_.contains(name); }
  bool Possible(const std::string& name) const;
  int Share(const std::string& name, int most);
  int AnyNode(Dice& dice) {
    return static_cast<int>(dice.Below(static_cast<std::uint64_t>(site_.size())));
  }
  Client& AnyClient(Dice& dice) { return *clients_[dice.Below(clients_.size())]; }
  static ClockFault AnyRate(Dice& dice);
  bool BreakLock(Dice& dice);
  void CutOffInTurn(Dice& dice);
  bool MistakeEtcd(Dice& dice);
  bool ReplaceEtcdEndpoint(Dice& dice);
  Strike Down(void (Site::*how)(int));
  void AddBlow(const char* name, Duration every, Strike strike);
  void AddBlow(const char* name, Duration every, std::function<void(Dice&)> strike);
  void AddBlowsAnywhere();
  void AddBlowsOnCluster();
  void AddBlowsOnCopies();
  void AddBlowsOnServer();

  Site& site_;
  Cluster* const cluster_;
  Server* const server_;
  const std::vector<Client*> clients_;
  Dice dice_;
  std::set<std::string> enabled_;
  std::vector<Blow> blows_;
  bool disk_lost_ = false;
};

}  // namespace holdfast::sim
