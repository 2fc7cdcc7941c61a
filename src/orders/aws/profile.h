// Reads the settings that the AWS tools take from the environment, ~/.aws/config and
// ~/.aws/credentials.
#pragma once

#include <initializer_list>
#include <map>
#include <string>

#include "holdfast/result.h"

namespace holdfast::aws {

// Returns the trimmed value of the first of these environment variables that is not empty, or an
// empty string.
std::string GetEnv(std::initializer_list<const char*> names);

// One named profile, with its section from each of the two files.
struct Profile {
  using Section = std::map<std::string, std::string>;
  std::string name;
  Section credentials_section;
  Section config_section;

  // Returns a setting, preferring the credentials file. It is empty if neither file has it.
  std::string GetSetting(const std::string& key) const;
};
// Reads the profile `name`. An empty name selects AWS_PROFILE, or else the default profile, which
// need not exist.
Result<Profile> ReadProfile(const std::string& name);

// Returns the configuration file of boto 2 that has keys: BOTO_CONFIG, else /etc/boto.cfg or
// ~/.boto. Empty if none has any.
std::string FindBotoConfigWithKeys();

// How to reach DynamoDB.
struct Location {
  std::string region;
  std::string endpoint;
  std::string ca_bundle;
};
// Determines DynamoDB's region and URL without any network access. A non-empty `region` or
// `endpoint` takes precedence over the environment, which takes precedence over the profile.
Result<Location> FindDynamoDb(const Profile& profile, const std::string& region,
                              const std::string& endpoint);

}  // namespace holdfast::aws
