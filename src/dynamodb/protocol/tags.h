// Parses and validates the table tags in a request.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "dynamodb/items/requests.h"
#include "dynamodb/protocol/member_reader.h"

namespace holdfast::dynamodb {

using Tags = std::vector<std::pair<std::string, std::string>>;

Tags ReadTags(const MemberReader& request);
std::optional<items::Failure> CheckTags(const Tags& tags);

}  // namespace holdfast::dynamodb
