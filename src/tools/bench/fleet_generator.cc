#include "tools/bench/fleet_generator.h"

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <sstream>

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <fmt/core.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "client/library/session_flow.h"
#include "common/base/clock.h"
#include "common/base/status_macros.h"
#include "common/base/token_file.h"
#include "common/net/descriptors.h"
#include "tools/bench/fleet_client.h"
#include "tools/load/load_loop.h"

namespace holdfast::bench {
namespace {

// A client of etcd connects to all three members, and a process may have 20,000 descriptors.
constexpr int kClientsPerGenerator = 5000;
constexpr Duration kProbePause = Millis(20);

// The settings and the results of one generator's clients.
struct GeneratorState {
  std::string name_space;
  Duration ttl{};
  int failed = 0;
  int lost = 0;
  BootTime mark{};
  Duration least_left{};
  Histogram latency = {};
};

class RoleClient final : public FleetClient {
 public:
  RoleClient(FleetLoop& loop, GeneratorState& state, std::string role, std::string name,
             BootTime start)
      : FleetClient(loop),
        state_(state),
        role_(std::move(role)),
        name_(std::move(name)),
        start_(start) {
    WakeAt(start);
  }

  void CloseAt(BootTime time) {
    close_at_ = time;
    WakeAt(time);
  }
  bool is_running() const { return is_running_; }
  // It is empty unless the client holds its lock.
  std::optional<BootTime> deadline() const { return deadline_; }

 private:
  void Plan(BootTime now) override {
    if (!is_running_) {
      return;
    }
    const bool has_ended =
        session_ != nullptr ? session_->Done() : lock_ != nullptr && lock_->Done();
    if (has_ended && role_ == "probe") {
      lock_.reset();
      start_ = now + kProbePause;
    } else if (has_ended) {
      state_.failed += lock_ == nullptr ? 1 : 0;
      is_running_ = false;
      Disconnect();
      return;
    }
    if (now < start_) {
      WakeAt(start_);
    } else if (role_ == "session" && session_ == nullptr) {
      OpenSession(now);
    } else if (lock_ == nullptr &&
               (session_ == nullptr || session_->current().state == client::SessionState::kSafe)) {
      Lock(now);
    } else if (session_ != nullptr && (now >= close_at_ || (lock_ != nullptr && lock_->Done()))) {
      session_->Close(now);
    } else if (now >= close_at_ || (role_ == "probe" && deadline_.has_value())) {
      lock_->Release(now);
    }
    WakeAt(now < close_at_ ? close_at_ : client::kNever);
  }

  void OpenSession(BootTime now) {
    client::SessionGoal goal;
    goal.open.namespace_name = state_.name_space;
    goal.open.owner = name_;
    goal.open.ttl = state_.ttl;
    session_ = std::make_shared<client::SessionFlow>(
        shared(), goal, client::FlowOptions(), [](const client::SessionUpdate&) {}, now);
    Add(session_);
  }

  void Lock(BootTime now) {
    client::LockGoal goal;
    goal.acquire.namespace_name = state_.name_space;
    goal.acquire.resource = role_ == "wait" ? "queue" : name_;
    goal.acquire.owner = name_;
    goal.acquire.wait = role_ == "wait" ? Seconds(1800) : Duration(0);
    if (session_ != nullptr) {
      goal.acquire.session_id = session_->current().session_id;
    } else {
      goal.acquire.ttl = state_.ttl;
    }
    lock_ = std::make_shared<client::LockFlow>(
        shared(), goal, client::FlowOptions(), session_,
        [this](const client::LockUpdate& update) { RecordUpdate(update); }, now);
    Add(lock_);
  }

  void RecordUpdate(const client::LockUpdate& update) {
    const BootTime now = BootNow();
    const bool is_held = update.state == client::LockState::kHeld;
    if (deadline_.has_value()) {
      state_.least_left = std::min<Duration>(state_.least_left, *deadline_ - now);
    } else if (is_held) {
      state_.latency.Record(now - start_);
    }
    deadline_ = is_held ? std::optional(update.deadline) : std::nullopt;
    state_.lost += update.state == client::LockState::kLost ? 1 : 0;
    if (update.state == client::LockState::kNotAcquired && now < close_at_ &&
        ++state_.failed == 1) {
      fmt::print(stderr, "the first client that got no lock: {}\n",
                 update.refusal.has_value() ? Name(update.refusal->code)
                                            : update.error.value_or(Error()).message);
    }
  }

  GeneratorState& state_;
  const std::string role_;
  const std::string name_;
  BootTime start_;
  BootTime close_at_ = client::kNever;
  bool is_running_ = true;
  std::optional<BootTime> deadline_;
  std::shared_ptr<client::SessionFlow> session_;
  std::shared_ptr<client::LockFlow> lock_;
};

void PrintGeneratorReport(const std::deque<RoleClient>& clients, const GeneratorState& state,
                          std::uint64_t connections) {
  int running = 0;
  int held = 0;
  int stale = 0;
  for (const RoleClient& each : clients) {
    running += each.is_running() ? 1 : 0;
    if (const std::optional<BootTime> deadline = each.deadline()) {
      ++held;
      stale += *deadline - client::UsableOf(state.ttl) < state.mark ? 1 : 0;
    }
  }
  const LatencySummary latency = Summarize(state.latency);
  fmt::print(
      "running={} held={} stale={} failed={} lost={} connections={} least_left_ms={} p50_ms={} "
      "p99_ms={} max_ms={}\n",
      running, held, stale, state.failed, state.lost, connections, ToMillis(state.least_left),
      latency.p50_ms, latency.p99_ms, latency.max_ms);
  std::fflush(stdout);
}

Status ExecuteGeneratorCommand(const std::string& line, FleetLoop& loop, GeneratorState& state,
                               std::deque<RoleClient>& clients) {
  std::string command;
  std::size_t count = 0;
  double rate = 1;
  std::istringstream(line) >> command >> count >> rate;
  const auto time_of = [now = BootNow(), rate](std::size_t turn) {
    return now + Duration(static_cast<std::int64_t>(1e9 * static_cast<double>(turn) / rate));
  };
  if (command == "report") {
    PrintGeneratorReport(clients, state, loop.connections());
  } else if (command == "mark") {
    state.mark = BootNow();
  } else if (command == "reset") {
    state.least_left = state.ttl;
    state.latency.Clear();
  } else if (command == "close") {
    for (std::size_t i = 0; i < std::min(count, clients.size()); ++i) {
      clients[clients.size() - 1 - i].CloseAt(time_of(i));
    }
  } else {
    HF_RETURN_IF_ERROR(net::RequireDescriptors(2 * count));
    for (std::size_t i = 0; i < count; ++i) {
      clients.emplace_back(loop, state, command, fmt::format("{}/{}", getpid(), clients.size()),
                           time_of(i));
    }
  }
  return {};
}

}  // namespace

Status RunFleetGenerator(const std::vector<std::string>& arguments) {
  int ttl_ms = 0;
  if (arguments.size() != 6 || !absl::SimpleAtoi(arguments[3], &ttl_ms)) {
    return InvalidArgument("arguments", "those of a generator", "only a fleet starts a generator");
  }
  HF_ASSIGN_OR_RETURN(std::string token, ReadTokenFile(arguments[5]));
  std::signal(SIGPIPE, SIG_IGN);
  FleetLoop loop(absl::StrSplit(arguments[1], ','), std::move(token), STDIN_FILENO);
  GeneratorState state{.name_space = arguments[2], .ttl = Millis(ttl_ms)};
  std::deque<RoleClient> clients;
  const FileDescriptor control(STDIN_FILENO);
  for (std::string in; !loop.Poll() || Receive(control, in).ok();) {
    for (std::size_t end = 0; (end = in.find('\n')) != in.npos; in.erase(0, end + 1)) {
      HF_RETURN_IF_ERROR(ExecuteGeneratorCommand(in.substr(0, end), loop, state, clients));
    }
  }
  return {};
}

ClientGroup::~ClientGroup() {
  for (const Generator& generator : generators_) {
    kill(generator.pid, SIGKILL);
    waitpid(generator.pid, nullptr, 0);
  }
}

Status ClientGroup::Start(std::vector<std::string> command, const std::string& role, int count,
                          double rate) {
  std::vector<char*> words(command.size() + 1);
  std::transform(command.begin(), command.end(), words.begin(),
                 [](std::string& word) { return word.data(); });
  const int processes = (count + kClientsPerGenerator - 1) / kClientsPerGenerator;
  for (int i = 0; i < processes; ++i) {
    std::array<int, 2> ends{};
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
      return ErrnoError("socketpair");
    }
    Generator generator{.clients = (count + i) / processes, .socket = FileDescriptor(ends[0])};
    const FileDescriptor other_end(ends[1]);
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, other_end.get(), STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, other_end.get(), STDOUT_FILENO);
    const int error =
        posix_spawnp(&generator.pid, words[0], &actions, nullptr, words.data(), environ);
    posix_spawn_file_actions_destroy(&actions);
    if (error != 0) {
      return InvalidArgument("generator", "a program", "cannot run " + command[0]);
    }
    generators_.push_back(std::move(generator));
  }
  HF_RETURN_IF_ERROR(Send("reset"));
  return SendShares(role, rate);
}

Status ClientGroup::SendShares(const std::string& command, double rate) const {
  for (const Generator& generator : generators_) {
    HF_RETURN_IF_ERROR(
        SendAll(generator.socket, fmt::format("{} {} {}\n", command, generator.clients,
                                              rate / static_cast<double>(generators_.size()))));
  }
  return {};
}

Status ClientGroup::Send(const std::string& line) const {
  for (const Generator& generator : generators_) {
    if (!SendAll(generator.socket, line + "\n").ok()) {
      return UnavailableError("a generator has exited");
    }
  }
  return {};
}

Result<ClientGroup::Report> ClientGroup::Read() const {
  HF_RETURN_IF_ERROR(Send("report"));
  Report report;
  for (const Generator& generator : generators_) {
    std::string line;
    while (!line.ends_with('\n')) {
      if (!Receive(generator.socket, line).ok()) {
        return UnavailableError("a generator has exited");
      }
    }
    std::istringstream words(line);
    double value = 0;
    for (std::string name; std::getline(words >> std::ws, name, '=') >> value;) {
      if (const auto [entry, is_first] = report.emplace(name, value); !is_first) {
        double& all = entry->second;
        all = name == "least_left_ms" ? std::min(all, value)
              : name.ends_with("_ms") ? std::max(all, value)
                                      : all + value;
      }
    }
  }
  return report;
}

std::vector<pid_t> ClientGroup::pids() const {
  std::vector<pid_t> pids;
  for (const Generator& generator : generators_) {
    pids.push_back(generator.pid);
  }
  return pids;
}

}  // namespace holdfast::bench
