// The verb of gossip, as convert.h has those of locks.
#pragma once

#include "service/api/convert.h"

namespace holdfast::v1 {
class ListMembersRequest;
}  // namespace holdfast::v1

namespace holdfast::api {

void Complete(const Surroundings& server, const Caller& caller,
              const v1::ListMembersRequest& request, v1::ListMembersResponse& response);

}  // namespace holdfast::api
