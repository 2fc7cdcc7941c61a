// Implements the operations of the DynamoDB Streams API.
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

Operation FindStreamOperation(std::string_view /*name*/) {
  return nullptr;
}

}  // namespace holdfast::dynamodb
