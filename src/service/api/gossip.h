// The server-side part of the ListMembers method of the API.
#pragma once

#include "service/api/convert.h"

namespace holdfast::v1 {
class ListMembersRequest;
}  // namespace holdfast::v1

namespace holdfast::api {

// Fills the response with the members that this server knows. It stays empty if gossip is off.
void Complete(const Surroundings& server, const Caller& caller,
              const v1::ListMembersRequest& request, v1::ListMembersResponse& response);

}  // namespace holdfast::api
