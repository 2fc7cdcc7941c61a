#include "service/server/tier_connection.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <pthread.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/periodic.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/storage/posix_file_system.h"
#include "common/storage/replace_file.h"
#include "service/cluster/machines.h"

namespace holdfast::server {
namespace {

namespace wire = journal::etcd;

// The first call over a WAN takes several round trips.
constexpr Duration kVoterTimeout = Seconds(1);
constexpr Duration kListTimeout = Seconds(2);
constexpr Duration kCheckInterval = Seconds(2);
constexpr Duration kComparisonTime = Seconds(4);

Result<std::vector<std::string>> ReadMachineList(etcd::Client& client) {
  wire::Txn txn;
  txn.then = {wire::Get{cluster::kMachinesKey, {}}, wire::Get{cluster::kDuplicateKey, {}}};
  const wire::Answer answer = client.Call(txn, kListTimeout);
  const auto* result = std::get_if<wire::TxnResult>(&answer);
  const wire::KeyValue* list = result == nullptr ? nullptr : FirstOf(*result, 0);
  const wire::KeyValue* duplicate = result == nullptr ? nullptr : FirstOf(*result, 1);
  if (list == nullptr || duplicate == nullptr || list->value != duplicate->value) {
    return UnavailableError("the global cluster has not returned its list of machines");
  }
  HF_ASSIGN_OR_RETURN(const auto machines, cluster::ParseMachines(list->value, "the list"));
  return std::vector<std::string>(
      absl::StrSplit(JoinAddresses(machines, cluster::Port::kEtcdClients), ','));
}

}  // namespace

std::vector<std::string> LoadVoters(const std::vector<std::string>& configured,
                                    const std::string& voters_file) {
  // The first line is global.etcd as it was then. If the operator has changed that since, it wins.
  const Result<std::string> text = ReadTextFile(voters_file);
  const std::vector<std::string> lines = LinesOf(text.ok() ? *text : "");
  if (lines.size() == 2 && lines[0] == absl::StrJoin(configured, ",")) {
    return absl::StrSplit(lines[1], ',');
  }
  return configured;
}

std::vector<std::string> ClientAddressesOfVoters(const std::vector<std::string>& voters) {
  constexpr int kDistance = std::to_underlying(cluster::Port::kEtcdClients);
  std::vector<std::string> addresses;
  for (const std::string& voter : voters) {
    const std::size_t colon = voter.rfind(':');
    int port = 0;
    if (colon != std::string::npos && absl::SimpleAtoi(voter.substr(colon + 1), &port) &&
        port > kDistance) {
      addresses.push_back(voter.substr(0, colon + 1) + std::to_string(port - kDistance));
    }
  }
  return addresses;
}

TierConnection::TierConnection(etcd::ClientOptions options, std::string voters_file,
                               rpc::Queue& queue, etcd::Client::Handlers handlers)
    : options_(std::move(options)),
      voters_file_(std::move(voters_file)),
      queue_(queue),
      handlers_(std::move(handlers)),
      endpoints_(LoadVoters(options_.endpoints, voters_file_)) {}

Status TierConnection::Open(std::function<void(const Health&)> on_health) {
  HF_ASSIGN_OR_RETURN(client_, Connect(endpoints_));
  // This runs on standbys too, so their connections are already open when they become the leader.
  thread_ = std::jthread([this, on_health = std::move(on_health)](const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "voters");
    do {
      const Health health = client_->Health(kVoterTimeout, stop);
      on_health(health);
      const Result<Endpoints> voters =
          voters_file_.empty() || stop.stop_requested() ? endpoints_ : ReadVoters(health);
      if (voters.ok() && !std::ranges::is_permutation(*voters, endpoints_)) {
        if (const Status done = SwitchTo(*voters, stop); !done.ok()) {
          log::Error("cannot record the new voters error=\"{}\"", done.error().message);
        }
      }
    } while (SleepUnlessStopped(stop, kCheckInterval));
  });
  return {};
}

Result<std::unique_ptr<etcd::Client>> TierConnection::Connect(const Endpoints& endpoints) const {
  etcd::ClientOptions options = options_;
  options.endpoints = endpoints;
  return etcd::Client::Create(options, queue_, handlers_);
}

// After a recovery of the global cluster, too few of the listed voters may be left for the client
// to believe them. Each voter is therefore asked on its own if the client does not use it.
Result<TierConnection::Endpoints> TierConnection::ReadVoters(const Health& health) const {
  const auto is_usable = [](const wire::EndpointHealth& voter) {
    return voter.answers && voter.reports.empty() && !voter.skipped;
  };
  if (client_->CheckEndpoints().ok() &&
      2 * std::ranges::count_if(health, is_usable) > std::ssize(health)) {
    return ReadMachineList(*client_);
  }
  const auto voter = std::ranges::find_if(health, [](const wire::EndpointHealth& each) {
    return each.answers && each.reports.empty();
  });
  if (voter == health.end()) {
    return UnavailableError("no voter has a quorum");
  }
  HF_ASSIGN_OR_RETURN(const auto single, Connect({voter->endpoint}));
  return ReadMachineList(*single);
}

Status TierConnection::SwitchTo(const Endpoints& voters, const std::stop_token& stop) {
  HF_ASSIGN_OR_RETURN(std::unique_ptr<etcd::Client> client, Connect(voters));
  // A client sends nothing before it has compared its endpoints, so the old one stays until then.
  // Machines that are listed but have yet to join can prevent that.
  const BootTime began = BootNow();
  for (client->Health(kVoterTimeout, stop); !client->CheckEndpoints().ok();
       client->Health(kVoterTimeout, stop)) {
    if (BootNow() - began > kComparisonTime || !SleepUnlessStopped(stop, kCheckInterval)) {
      return {};
    }
  }
  const std::string list = absl::StrJoin(voters, ",");
  log::Info("the voters of the global tier have changed voters={}", list);
  endpoints_ = voters;
  std::unique_lock lock(mutex_);
  client_.swap(client);
  const std::uint64_t call = last_call_;
  const std::uint64_t watch = last_watch_;
  lock.unlock();
  // The old client ends its calls without a report. The region ignores one that it has had before.
  client.reset();
  const Error error = UnavailableError("the voters have changed");
  if (call != 0) {
    handlers_.on_answer(call, wire::Failure{wire::Certainty::kUnknown, error});
  }
  if (watch != 0) {
    handlers_.on_news(watch, wire::WatchEnd{error});
  }
  storage::PosixFileSystem files;
  const std::string text = absl::StrJoin(options_.endpoints, ",") + "\n" + list + "\n";
  return storage::ReplaceFile(files, std::filesystem::path(voters_file_).parent_path(),
                              voters_file_, voters_file_ + ".new", [&text] { return text; });
}

void TierConnection::Send(std::uint64_t call, const wire::Txn& txn, Duration timeout) {
  const std::lock_guard lock(mutex_);
  last_call_ = call;
  client_->Send(call, txn, timeout);
}

void TierConnection::Watch(std::uint64_t watch, wire::Revision from) {
  const std::lock_guard lock(mutex_);
  last_watch_ = watch;
  client_->Watch(watch, from);
}

void TierConnection::StopWatch() {
  const std::lock_guard lock(mutex_);
  client_->StopWatch();
}

}  // namespace holdfast::server
