// Validation helpers that all parts share. Each error names the field as the API spells it, and its
// limit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "common/base/names.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/terms.h"

namespace holdfast::core {

using names::Quoted;
using names::ValidateLabel;
using names::ValidateNamespace;
using names::ValidateResource;

// Accepts the name of a resource, or what common/base/lock_name.h makes of a key.
Status ValidateLockName(std::string_view resource);
Status ValidateRequestId(std::string_view request_id);

// Returns the first status that is an error.
Status First(std::initializer_list<Status> checks);

Status CheckLength(std::string_view text, std::size_t max, const char* field);
// Accepts UTF-8 without control characters.
Status CheckText(std::string_view text, std::size_t max, const char* field);
Status CheckRange(Duration value, Duration low, Duration high, const char* field);
Status CheckRange(std::uint64_t value, std::uint64_t low, std::uint64_t high, const char* field);
Status CheckNotNegative(Duration value, const char* field);
Status CheckTokenRange(Token token, const char* field);
Status CheckClient(const ClientContext& client);

}  // namespace holdfast::core
