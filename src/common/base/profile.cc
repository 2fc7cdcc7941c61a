#include "common/base/profile.h"

#include <unistd.h>

#include "common/base/status_macros.h"
#include "common/base/text_file.h"

namespace holdfast {
namespace {

Error BadProfile(const std::string& why) {
  return InvalidArgument("--profile",
                         "a folder from `holdfast identity add` or `holdfast cluster init`", why);
}

Result<std::vector<std::string>> ReadProfileLines(const std::string& path) {
  const Result<std::string> text = ReadTextFile(path, 1U << 16U);
  if (!text.ok() || LinesOf(*text).empty()) {
    return BadProfile(text.ok() ? path + " is empty" : text.error().message);
  }
  return LinesOf(*text);
}

}  // namespace

Result<Profile> ReadProfileFolder(const std::string& folder, bool has_certificate) {
  const auto exists = [](const std::string& path) { return access(path.c_str(), F_OK) == 0; };
  Profile profile{.endpoints = {}, .ca_file = folder + "/ca.pem", .token_file = folder + "/token"};
  HF_ASSIGN_OR_RETURN(profile.endpoints, ReadProfileLines(folder + "/endpoints"));
  if (!exists(profile.ca_file) && exists(folder + "/tls")) {
    HF_ASSIGN_OR_RETURN(const std::vector<std::string> mode, ReadProfileLines(folder + "/tls"));
    if (mode.size() != 1 || (mode[0] != "off" && mode[0] != "system")) {
      return BadProfile(folder + "/tls must say off or system");
    }
    profile.tls = mode[0] == "system";
    profile.ca_file.clear();
  }
  if (exists(folder + "/global-endpoints")) {
    HF_ASSIGN_OR_RETURN(profile.global_endpoints, ReadProfileLines(folder + "/global-endpoints"));
    HF_ASSIGN_OR_RETURN(const auto region, ReadProfileLines(folder + "/region"));
    profile.region = region.front();
  }
  if (has_certificate && !exists(profile.token_file)) {
    profile.token_file.clear();
  }
  return profile;
}

}  // namespace holdfast
