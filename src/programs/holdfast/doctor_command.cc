// The subcommand `holdfast doctor`. It checks each endpoint as a client on this machine would, from
// the network up, and names the next step at the first problem.
#include <cerrno>
#include <chrono>
#include <format>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <absl/strings/str_split.h>

#include "client/connect/reach.h"
#include "client/connect/service.h"
#include "common/tls/tls_context.h"
#include "programs/holdfast/answers.h"
#include "programs/holdfast/region_output.h"
#include "programs/holdfast/verbs.h"
#include "service/core/recovery/token_floor.h"

namespace holdfast::cli {
namespace {

constexpr Duration kProbeTimeout = Seconds(2);
// A larger difference is reported, although leases do not depend on it.
constexpr Duration kClocksApart = Seconds(5);

struct Check {
  std::string endpoint;
  std::string what;
  bool sound = true;
  std::string found;
  std::string next;
};

Check CheckAddress(const std::string& endpoint) {
  const Reach reach = ReachOf(endpoint, kProbeTimeout);
  Check check{endpoint, "address", reach.stands(), "connected", {}};
  if (!reach.resolver.empty()) {
    check.found = reach.resolver;
    check.next = "correct the host name in --endpoints or HOLDFAST_ENDPOINTS, or check DNS";
  } else if (reach.error != 0) {
    check.found = std::generic_category().message(reach.error);
    check.next =
        endpoint.starts_with("unix:")
            ? "start `holdfast agent --sessions`, or correct the path and permissions of its socket"
        : reach.error == ECONNREFUSED
            ? "nothing listens on this port: start `holdfast server`, or correct the port"
            : "check the firewalls and routes between this machine and the server";
  }
  return check;
}

Check CheckService(const std::string& endpoint, const Error& error) {
  Check check{endpoint, "service", false, error.message, "see docs/reference/errors.md"};
  if (error.code == ErrorCode::kUnauthenticated) {
    check.what = "token";
    check.next = "pass --token-file or --cert for an identity that this server knows";
  } else if (error.code == ErrorCode::kPermissionDenied) {
    check.what = "rights";
    check.next = "ask the administrator to grant this permission in the [[identity]] tables";
  } else if (error.code == ErrorCode::kInvalidArgument) {
    check.next = "correct " + (error.field.empty() ? "the command line" : error.field);
  } else if (error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kDeadlineExceeded) {
    check.what = "protocol";
    check.next =
        "check that this is the gRPC port (listen), and whether the server requires TLS (--tls, "
        "--ca)";
  }
  return check;
}

// The server knows the remedy, if it has raised an alarm.
std::string NextStepForEtcd(const std::vector<client::Alarm>& alarms, const std::string& member) {
  for (const client::Alarm& alarm : alarms) {
    if (alarm.subject == member) {
      return alarm.next_step;
    }
  }
  return "start that etcd member, or fix the reported problem";
}

void CheckNode(const client::DetailedStatus& status, const std::vector<client::Alarm>& alarms,
               const std::string& endpoint, std::vector<Check>& checks) {
  checks.push_back({endpoint, "serves", status.problem.empty(),
                    status.problem.empty() ? status.status.role : status.problem,
                    status.problem.empty()
                        ? ""
                        : "check the server's log; other endpoints may still be available"});
  if (!status.status.node.has_value()) {
    return;
  }
  const client::NodeStatus& node = *status.status.node;
  for (std::size_t i = 0; i < node.etcd.size(); ++i) {
    const client::EtcdStatus& etcd = node.etcd[i];
    const std::string advice = i < status.etcd_advice.size() ? status.etcd_advice[i] : "";
    const bool sound = etcd.answers && etcd.problem.empty();
    checks.push_back({endpoint, "etcd " + etcd.endpoint, sound,
                      !sound           ? etcd.problem
                      : advice.empty() ? "version " + etcd.version
                                       : advice,
                      sound ? "" : NextStepForEtcd(alarms, etcd.endpoint)});
  }
}

// The alarms that no other check covers. The endpoint serves in spite of them, so they do not
// change the exit code.
void AddWarnings(const std::vector<client::Alarm>& alarms, const std::string& endpoint,
                 std::vector<Check>& checks) {
  for (const client::Alarm& alarm : alarms) {
    if (alarm.code != "NOT_SERVING" && alarm.code != "ETCD_MEMBER_DOWN") {
      checks.push_back({endpoint, "warning " + alarm.code, true, alarm.message, alarm.next_step});
    }
  }
}

// An agent passes a status request on to its service, but refuses this request by itself.
bool IsAgent(client::Client& client) {
  const auto answer = client.ListHotResources({}, 1);
  return !answer.ok() && answer.error().code == ErrorCode::kUnsupported &&
         answer.error().field == "endpoints";
}

Check CheckFailedStatus(client::Client& client, const Connection& connection,
                        const std::string& endpoint, const Error& error) {
  Check check = CheckService(endpoint, error);
  const bool is_refused = error.message.find("trusted CA") != std::string::npos;
  if (const std::string why = is_refused ? tls::WhyUntrusted(endpoint, connection.ca) : "";
      !why.empty()) {
    check.found = "the server's certificate is refused: " + why;
    check.next = why.find("expired") == std::string::npos
                     ? "pass the server's CA with --ca, and check the clocks"
                     : "replace it; for a cluster, repeat `holdfast cluster init`, and install "
                       "each folder";
  } else if (check.what == "protocol" && IsAgent(client)) {
    check.what = "service";
    check.found = "the agent responds, but cannot reach its service: " + error.message;
    check.next = "run `holdfast doctor` with the endpoints that the agent was started with";
  }
  return check;
}

// Returns false if the endpoint has said that it is in no region.
bool CheckRegion(client::Client& client, const Connection& connection, const std::string& endpoint,
                 std::vector<Check>& checks) {
  // Each check of the doctor has the whole timeout.
  const auto regions = ProbeRegion(client, connection, std::chrono::steady_clock::now());
  if (!regions.ok()) {
    if (regions.error().code != ErrorCode::kUnsupported) {
      checks.push_back(
          {endpoint, "region", false, regions.error().message,
           "only the leader knows the region's alarms: run this command against the leader"});
    }
    return regions.error().code != ErrorCode::kUnsupported;
  }
  const client::RegionsStatus& status = regions->status;
  checks.push_back(
      {endpoint, "region", status.renewed,
       status.region + (status.renewed ? " renews its validity" : " does not renew its validity") +
           " in the global tier",
       status.renewed ? ""
                      : "check the etcd cluster named by global.etcd, and the region's alarms"});
  for (const client::RegionAlarm& alarm : regions->alarms) {
    checks.push_back({endpoint, "alarm " + alarm.code, false, alarm.message, alarm.next_step});
  }
  return true;
}

// A restore runs on a server's machine, so the server's clock counts. This is only a warning,
// because the service is healthy, and a floor that was given by hand can last for centuries.
void WarnOfTokensAboveClock(client::Client& client, const client::DetailedStatus& status,
                            const std::string& endpoint, std::vector<Check>& checks) {
  const core::Token token = status.status.fencing_token;
  // An agent does not say whether its service is a region.
  if (status.wall == WallTime{} ||
      token <= core::TokenOfClock(status.wall) + core::kClockTokenTolerance || IsAgent(client)) {
    return;
  }
  // The highest tokens correspond to times that do not fit into a WallTime.
  const std::chrono::sys_seconds until(
      std::chrono::floor<std::chrono::seconds>(core::kTokenEpoch.time_since_epoch()) +
      std::chrono::ceil<std::chrono::seconds>(std::chrono::microseconds(token)));
  checks.push_back(
      {endpoint, "warning TOKENS_ABOVE_CLOCK", true,
       std::format("the fencing token {} is above the server's clock until {:%FT%TZ}, so the clock "
                   "alone gives no safe floor",
                   token, until),
       std::format("check that clock, and keep a current backup on another machine; until then, a "
                   "restore with only older backups, or a recovery after a total loss, needs a "
                   "--token-floor well above {}",
                   token)});
}

// Closing a session that never existed changes nothing, needs the same rights as a lock, and names
// no resource.
Check CheckRights(client::Client& client, const std::string& endpoint) {
  const auto closed =
      client.CloseSession({.namespace_name = {}, .session_id = client::NewRequestId()});
  if (closed.ok()) {
    // An agent cannot say who the caller is.
    const auto caller = client.WhoAmI();
    const std::string who =
        caller.ok() ? caller->principal + " has the role " + caller->role + " and " : "";
    return {endpoint, "rights", true, who + "may acquire locks in this namespace", {}};
  }
  Check check = CheckService(endpoint, closed.error());
  check.what = "rights";
  if (closed.error().field == "namespace" && closed.error().code == ErrorCode::kUnavailable) {
    check.what = "namespace";
    check.next =
        "the region does not serve this namespace now: check its alarms with `holdfast region "
        "status`";
  } else if (closed.error().field == "namespace") {
    check.next = "pass --namespace with a namespace that you may use";
  }
  return check;
}

// The global cluster is no region, and serves no locks.
void CheckEndpoint(const Invocation& invocation, const std::string& endpoint, bool is_global,
                   std::vector<Check>& checks) {
  checks.push_back(CheckAddress(endpoint));
  if (!checks.back().sound) {
    return;
  }
  Connection connection = invocation.connection;
  connection.endpoints = {endpoint};
  connection.timeout = connection.timeout.value_or(Seconds(3));
  const auto client = Connect(connection);
  if (!client.ok()) {
    checks.push_back(CheckService(endpoint, client.error()));
    return;
  }
  const auto response = (*client)->GetStatusWithAlarms();
  if (!response.ok()) {
    checks.push_back(CheckFailedStatus(**client, connection, endpoint, response.error()));
    return;
  }
  const client::DetailedStatus* status = &response->detailed;
  checks.push_back({endpoint, "version", true, status->status.version + " " + status->build, {}});
  CheckNode(*status, response->alarms, endpoint, checks);
  if (status->wall != WallTime{}) {
    const Duration apart = std::chrono::abs(std::chrono::system_clock::now().time_since_epoch() -
                                            status->wall.time_since_epoch());
    const bool close = apart <= kClocksApart;
    checks.push_back(
        {endpoint, "clock", close, "differs by " + ShowDuration(apart),
         close ? "" : "check NTP; leases are not affected, but log times and certificates are"});
  }
  if (status->problem.empty() && !is_global) {
    checks.push_back(CheckRights(**client, endpoint));
  }
  bool may_be_region = !is_global && status->status.node.has_value();
  if (may_be_region && status->problem.empty()) {
    may_be_region = CheckRegion(**client, connection, endpoint, checks);
  }
  // Warnings come last, so that the checks keep their positions in the JSON output.
  AddWarnings(response->alarms, endpoint, checks);
  if (!may_be_region) {
    WarnOfTokensAboveClock(**client, *status, endpoint, checks);
  }
}

int Doctor(const Invocation& invocation) {
  std::vector<Check> checks;
  for (const std::string& endpoint : invocation.connection.endpoints) {
    CheckEndpoint(invocation, endpoint, /*is_global=*/false, checks);
  }
  for (const std::string& line : invocation.connection.global_endpoints) {
    for (const absl::string_view endpoint :
         absl::StrSplit(line, absl::ByAnyChar(", "), absl::SkipEmpty())) {
      CheckEndpoint(invocation, std::string(endpoint), /*is_global=*/true, checks);
    }
  }
  std::vector<Object> rows;
  bool sound = true;
  for (const Check& check : checks) {
    sound = sound && check.sound;
    rows.push_back({{"endpoint", check.endpoint},
                    {"check", check.what},
                    {"sound", check.sound},
                    {"found", check.found},
                    {"next", check.next}});
  }
  Print(invocation.format, {{"sound", sound}, {"checks", std::move(rows)}});
  return static_cast<int>(sound ? kDone : kUnavailable);
}

}  // namespace

void AddDoctorCommand(CommandLine& line) {
  line.OnService("doctor", "Inspection",
                 "Diagnose connection and configuration problems. For each endpoint, it checks the "
                 "address, TLS, token, permissions, clock, etcd and the alarms from this "
                 "machine, and suggests the next step. It changes nothing.")
      .Example("holdfast doctor")
      .Exits({})
      .Run(Doctor);
}

}  // namespace holdfast::cli
