// What the AWS tools take from the environment and from ~/.aws/config and ~/.aws/credentials.
#pragma once

#include <initializer_list>
#include <map>
#include <string>

#include "holdfast/result.h"

namespace holdfast::aws {

// The first of them that is set; without blanks around it.
std::string Variable(std::initializer_list<const char*> names);

struct Profile {
  using Section = std::map<std::string, std::string>;
  std::string name;
  Section of_credentials;
  Section of_config;

  // That of the credentials file counts before the other. Empty if neither has it.
  std::string Setting(const std::string& key) const;
};
// `name` empty: AWS_PROFILE, else the default one, which need not exist.
Result<Profile> ReadProfile(const std::string& name);

// Returns the configuration file of boto 2 that has keys: BOTO_CONFIG, else /etc/boto.cfg or
// ~/.boto. Empty if none has any.
std::string FindBotoConfigWithKeys();

struct Place {
  std::string region;
  std::string endpoint;
  std::string ca_bundle;
};
// Where DynamoDB is. `region` and `endpoint` count first, unless they are empty.
Result<Place> FindDynamoDb(const Profile& profile, const std::string& region,
                           const std::string& endpoint);

}  // namespace holdfast::aws
