// Builds the output about the region that several subcommands share.
#include "programs/holdfast/region_output.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "common/base/time_text.h"
#include "programs/holdfast/answers.h"

namespace holdfast::cli {

std::vector<Object> AlarmRows(const client::DetailedRegionsStatus& regions) {
  std::vector<Object> rows;
  for (const client::RegionAlarm& alarm : regions.alarms) {
    rows.push_back({{"code", alarm.code},
                    {"subject", alarm.subject},
                    {"since", alarm.since == WallTime{} ? "" : FormatRfc3339(alarm.since)},
                    {"alarm", alarm.message},
                    {"next", alarm.next_step}});
  }
  return rows;
}

Result<client::DetailedRegionsStatus> ProbeRegion(client::Client& client,
                                                  const Connection& connection,
                                                  std::chrono::steady_clock::time_point started) {
  constexpr Duration kProbeTimeout = Seconds(2);
  const Duration elapsed = std::chrono::steady_clock::now() - started;
  const Duration left = connection.timeout.value_or(client::ClientOptions().timeout) - elapsed;
  return client.DescribeRegionsInDetail(std::clamp(left, Duration::zero(), kProbeTimeout));
}

Result<Object> ListNamespacesAnswer(client::Client& client, const Connection& connection) {
  const auto started = std::chrono::steady_clock::now();
  const auto listed = client.ListNamespaces();
  if (!listed.ok()) {
    return listed.error();
  }
  Object answer = NamespacesAnswer(*listed);
  const auto regions = ProbeRegion(client, connection, started);
  if (!regions.ok()) {
    if (regions.error().code != ErrorCode::kUnsupported) {
      answer.push_back({"omitted_unknown", regions.error().message});
    }
    return answer;
  }
  std::set<std::string> names;
  for (const client::NamespaceResult& item : *listed) {
    names.insert(item.name);
  }
  std::vector<Object> omitted;
  for (const client::DomainStatus& domain : regions->status.domains) {
    for (const client::DomainNamespaceStatus& entry : domain.namespaces) {
      if (!names.contains(entry.name)) {
        omitted.push_back(
            {{"namespace", entry.name}, {"reason", "its domain is in region " + domain.region}});
      }
    }
  }
  for (const auto& [name, target] : regions->status.aliases) {
    omitted.push_back({{"namespace", name}, {"reason", "it is an alias of " + target}});
  }
  if (!omitted.empty()) {
    answer.push_back({"omitted", std::move(omitted)});
  }
  return answer;
}

}  // namespace holdfast::cli
