// Sources of credentials that the AWS tools use and this program does not. To skip one that is
// configured would mean to sign as another identity than intended, such as the node of a pod.
#pragma once

#include <string>

#include "orders/aws/credentials.h"
#include "orders/aws/profile.h"

namespace holdfast::aws {

// Returns a message that names the first such source that botocore would try before the keys that
// `search` leads to, or an empty string if there is none.
std::string FindUnsupportedSource(const Search& search, const Profile& profile);

}  // namespace holdfast::aws
