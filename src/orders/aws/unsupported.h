// Detects sources of credentials that the AWS tools use and this program does not. Skipping a
// configured one would sign requests as an unintended identity, such as the node of a pod.
#pragma once

#include <string>

#include "orders/aws/credentials.h"
#include "orders/aws/profile.h"

namespace holdfast::aws {

// Returns a message that names the first such source that botocore would try before the keys that
// `search` leads to, or an empty string if there is none.
std::string FindUnsupportedSource(const SearchOptions& search, const Profile& profile);

}  // namespace holdfast::aws
