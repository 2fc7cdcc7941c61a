// The `holdfast members` command, which lists the members that a node or an agent knows by gossip.
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

Object MakeRow(const client::Member& member, Format format) {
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
    return Fail(invocation, UnsupportedError("gossip is not enabled at this endpoint: set "
                                             "gossip.listen on a node, or --gossip on an agent"));
  }
  std::vector<Object> rows;
  for (const client::Member& member : members->members) {
    rows.push_back(MakeRow(member, invocation.format));
  }
  Print(invocation.format, {{"seen_by", members->self}, {"members", std::move(rows)}});
  return kDone;
}

}  // namespace

void AddMembersCommand(CommandLine& line) {
  line.OnService(
          "members", "Servers and agents",
          "List the nodes and agents known through gossip. The column `way` shows the state of the "
          "endpoint's direct link to each member. Gossip never decides who owns a lock.")
      .Example("holdfast members")
      .Exits({})
      .Run([](const Invocation& invocation) {
        return WithClient(invocation,
                          [&](client::Client& client) { return ShowMembers(invocation, client); });
      });
}

}  // namespace holdfast::cli
