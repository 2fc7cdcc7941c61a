// Encodes the ListMembers request of gossip.proto, and decodes its response.
#include <array>

#include "client/library/decode_parts.h"
#include "client/library/wire.h"
#include "holdfast/v1/gossip.pb.h"

namespace holdfast::client {

const char* Name(MemberState state) {
  constexpr std::array kNames{"UNSPECIFIED", "ALIVE", "SUSPECT", "DEAD", "LEFT"};
  const auto number = static_cast<std::size_t>(state);
  return kNames[number < kNames.size() ? number : 0];
}

const char* Name(MemberWay way) {
  constexpr std::array kNames{"UNTRIED", "OPEN", "DOUBTFUL", "CLOSED"};
  const auto number = static_cast<std::size_t>(way);
  return kNames[number < kNames.size() ? number : 0];
}

RawRequest EncodeListMembers() {
  return Raw("/holdfast.v1.Gossip/ListMembers", v1::ListMembersRequest());
}

Result<Members> DecodeMembers(std::string_view body) {
  v1::ListMembersResponse response;
  if (!Parse(body, response)) {
    return Unreadable("ListMembers");
  }
  Members to{.self = response.self(), .members = {}};
  for (const v1::Member& from : response.members()) {
    to.members.push_back({.name = from.name(),
                          .is_node = from.is_node(),
                          .region = from.region(),
                          .address = from.address(),
                          .client_address = from.client_address(),
                          .cluster = from.cluster(),
                          .state = static_cast<MemberState>(from.state()),
                          .incarnation = from.incarnation(),
                          .way = static_cast<MemberWay>(from.way()),
                          .round_trip = from.has_round_trip()
                                            ? std::optional(DurationOf(from.round_trip()))
                                            : std::nullopt});
  }
  return to;
}

}  // namespace holdfast::client
