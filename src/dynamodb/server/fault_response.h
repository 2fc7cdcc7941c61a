// What a fault looks like to the client: the replies that DynamoDB gives when it happens to it.
#pragma once

#include "dynamodb/protocol/service.h"
#include "dynamodb/server/faults.h"

namespace holdfast::dynamodb_server {

Subject SubjectOf(const dynamodb::Call& call, const dynamodb::About& about);

// Not for faults that change only when or whether a reply comes.
dynamodb::Reply FaultReply(const Fault& fault, const Subject& subject);

}  // namespace holdfast::dynamodb_server
