// Chooses the one source of credentials that the configuration asks for. The choice never depends
// on whether a source works, because the next one would sign requests as an unintended identity,
// such as the node of a pod.
#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "orders/aws/credentials.h"

namespace holdfast::aws {

// Where to look for credentials.
struct SearchOptions {
  // If a profile is named, keys in the environment are ignored.
  std::string profile = {};
  // If true, the role of the container or the EC2 instance replaces the keys of the environment and
  // the profile. If false, no metadata service is ever contacted.
  bool instance = false;
  // The region of STS. If this is empty, it comes from the environment or the profile.
  std::string region = {};
};

struct Source {
  // Names the source in messages. It equals the `source` of the credentials that it loads.
  std::string name;
  // Gets the credentials, and may block.
  std::function<Result<Credentials>(const std::stop_token&)> load;
  // If true, a service issues the credentials, and will replace expired ones by itself.
  bool is_service = false;
};

// Reads the environment and the profile, and contacts nothing. It fails if no source is configured,
// or if the AWS tools would use one that this program does not support.
Result<Source> ChooseSource(const SearchOptions& search);

}  // namespace holdfast::aws
