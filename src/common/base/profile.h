// Reads a profile, which is a folder that says where the service is and who calls.
#pragma once

#include <string>
#include <vector>

#include "holdfast/result.h"

namespace holdfast {

struct Profile {
  std::vector<std::string> endpoints;  // Each line of the file may have several, with commas.
  bool tls = true;
  // These files need not exist. Only the profile's file `tls` can make the first name empty, so a
  // lost file never sends a token in clear.
  std::string ca_file;
  // It is empty if there is no such file, and the client has a certificate.
  std::string token_file;
  // These are set in the profile of a region that has a global cluster.
  std::string region = {};
  std::vector<std::string> global_endpoints = {};
};

Result<Profile> ReadProfileFolder(const std::string& folder, bool has_certificate);

}  // namespace holdfast
