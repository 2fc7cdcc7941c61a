// `holdfast members`: who is known by gossip.
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

Object RowOf(const client::Member& member, Format format) {
  const double micros = std::round(
      std::chrono::duration<double, std::micro>(member.round_trip.value_or(Duration{})).count());
  Object row{{"name", member.name},
             {"kind", member.is_node ? "node" : "agent"},
             {"state", Name(member.state)},
             {"way", Name(member.way)}};
  if (format == Format::kText) {
    row.push_back({"round_trip", member.round_trip ? fmt::format("{:.2f}ms", micros / 1000) : "-"});
  } else if (member.round_trip.has_value()) {
    row.push_back({"round_trip_ms", micros / 1000});
  }
  row.insert(row.end(), {{"region", member.region},
                         {"address", member.address},
                         {"client_address", member.client_address},
                         {"cluster", member.cluster},
                         {"incarnation", member.incarnation}});
  return row;
}

int ShowMembers(const Invocation& invocation, client::Client& client) {
  const Result<client::Members> members = client.ListMembers();
  if (!members.ok()) {
    return Fail(invocation, members.error());
  }
  if (members->self.empty()) {
    return Fail(invocation, {ErrorCode::kUnsupported,
                             "the one that was asked does not gossip: a node needs gossip.listen, "
                             "an agent --gossip",
                             {},
                             {}});
  }
  std::vector<Object> rows;
  for (const client::Member& member : members->members) {
    rows.push_back(RowOf(member, invocation.format));
  }
  Print(invocation.format, {{"seen_by", members->self}, {"members", std::move(rows)}});
  return kDone;
}

}  // namespace

void AddMembersVerb(CommandLine& line) {
  line.OnService("members", "Service",
                 "Nodes and agents as the one that is asked knows them by gossip, and its own way "
                 "to each. Nothing that is shown here decides who owns what.")
      .Example("holdfast members")
      .Exits({})
      .Run([](const Invocation& invocation) {
        return WithClient(invocation,
                          [&](client::Client& client) { return ShowMembers(invocation, client); });
      });
}

}  // namespace holdfast::cli
