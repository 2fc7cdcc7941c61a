#include "orders/aws/profile.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include <fmt/core.h>

#include "common/base/text.h"
#include "common/base/text_file.h"
#include "common/fetch/fetch.h"

namespace holdfast::aws {
namespace {

using Sections = std::map<std::string, Profile::Section>;

std::string FirstOf(std::initializer_list<std::string> texts) {
  const auto* found = std::find_if(texts.begin(), texts.end(),
                                   [](const std::string& text) { return !text.empty(); });
  return found == texts.end() ? "" : *found;
}

std::string PathOf(const char* variable, const char* usual) {
  const std::string path = FirstOf({Variable({variable}), usual});
  return path.starts_with("~/") ? Variable({"HOME"}) + path.substr(1) : path;
}

// `[ profile  "a b" ]` is `profile a b`, with either kind of quotes.
std::string SectionName(std::string_view line) {
  std::string name;
  for (const char c : Trim(line.substr(1, line.find(']') - 1))) {
    if (c != '"' && c != '\'' && (c != ' ' || !name.ends_with(' '))) {
      name += c;
    }
  }
  return name;
}

// Errors never repeat a line, which may hold a secret.
Result<Sections> ParseSections(std::string_view text, const std::string& path) {
  if (text.find('\0') != std::string_view::npos) {
    return InvalidArgument("profile", "UTF-8", path + " seems to be UTF-16: save it as UTF-8");
  }
  text.remove_prefix(text.starts_with("\xef\xbb\xbf") ? 3 : 0);
  const char line_end = text.find('\n') == std::string_view::npos ? '\r' : '\n';
  Sections sections;
  Profile::Section* section = nullptr;
  std::size_t parent = std::string::npos;  // the indent of a key without a value, such as `s3 =`
  for (int number = 1; !text.empty(); ++number) {
    const std::string_view whole = CutAt(text, line_end);
    const std::string_view line = Trim(whole.substr(0, whole.find('\r')));
    const std::size_t indent = whole.find_first_not_of(" \t");
    const std::size_t sign = line.find_first_of("=:");
    if (line.empty() || line[0] == '#' || line[0] == ';' || indent > parent) {
      continue;
    }
    parent = std::string::npos;
    if (line[0] == '[' && line.find(']') != std::string_view::npos) {
      section = &sections[SectionName(line)];
    } else if (section != nullptr && sign != std::string_view::npos) {
      (*section)[Lower(Trim(line.substr(0, sign)))] = Trim(line.substr(sign + 1));
      parent = sign + 1 == line.size() ? indent : parent;
    } else {
      return InvalidArgument(
          "profile", "[NAME], then KEY = VALUE",
          fmt::format("{}:{}: neither a [section] nor a setting within one", path, number));
    }
  }
  return sections;
}

Result<Sections> ReadSections(const std::string& path) {
  std::error_code ignored;
  if (!std::filesystem::exists(path, ignored)) {
    return Sections();
  }
  const Result<std::string> text = ReadTextFile(path, std::size_t{16} << 20U);
  return text.ok() ? ParseSections(*text, path) : text.error();
}

const char* DomainOf(const std::string& region) {
  for (const auto& [begin, domain] :
       {std::pair("cn-", "amazonaws.com.cn"), std::pair("us-iso-", "c2s.ic.gov"),
        std::pair("us-isob-", "sc2s.sgov.gov")}) {
    if (region.starts_with(begin)) {
      return domain;
    }
  }
  return "amazonaws.com";
}

}  // namespace

std::string Variable(std::initializer_list<const char*> names) {
  for (const char* name : names) {
    const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): nobody sets any
    if (const std::vector<std::string> lines = LinesOf(value == nullptr ? "" : value);
        !lines.empty()) {
      return lines.front();
    }
  }
  return "";
}

std::string Profile::Setting(const std::string& key) const {
  for (const Section* section : {&of_credentials, &of_config}) {
    if (const auto found = section->find(key); found != section->end()) {
      return found->second;
    }
  }
  return "";
}

Result<Profile> ReadProfile(const std::string& name) {
  const std::string credentials_path = PathOf("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
  const std::string config_path = PathOf("AWS_CONFIG_FILE", "~/.aws/config");
  Result<Sections> credentials = ReadSections(credentials_path);
  Result<Sections> config = ReadSections(config_path);
  if (!credentials.ok() || !config.ok()) {
    return credentials.ok() ? config.error() : credentials.error();
  }
  const std::string chosen =
      FirstOf({name, Variable({"AWS_PROFILE", "AWS_DEFAULT_PROFILE"}), "default"});
  const std::string heading =
      chosen == "default" && !config->contains("profile default") ? chosen : "profile " + chosen;
  if (chosen != "default" && !credentials->contains(chosen) && !config->contains(heading)) {
    return InvalidArgument("profile", "one that these files have",
                           fmt::format("there is no [{}] in {} and no [{}] in {}", chosen,
                                       credentials_path, heading, config_path));
  }
  return Profile{chosen, (*credentials)[chosen], (*config)[heading]};
}

std::string FindBotoConfigWithKeys() {
  for (const char* usual : {"/etc/boto.cfg", "~/.boto"}) {
    std::string path = PathOf("BOTO_CONFIG", usual);
    Result<Sections> sections = ReadSections(path);
    if (sections.ok() && (*sections)["Credentials"].contains("aws_access_key_id")) {
      return path;
    }
  }
  return "";
}

Result<Place> FindDynamoDb(const Profile& profile, const std::string& region,
                           const std::string& endpoint) {
  Place place;
  place.region = Lower(
      FirstOf({region, Variable({"AWS_REGION", "AWS_DEFAULT_REGION"}), profile.Setting("region")}));
  if (place.region.empty() || place.region.size() > 63 ||
      place.region.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") !=
          std::string::npos) {
    return InvalidArgument(
        "region", "a name such as eu-west-1",
        place.region.empty()
            ? "no region is named: say --region, set AWS_REGION, or give the profile " +
                  profile.name + " one"
            : '"' + place.region + "\" is not the name of a region");
  }
  place.endpoint = FirstOf({endpoint, Variable({"AWS_ENDPOINT_URL_DYNAMODB", "AWS_ENDPOINT_URL"})});
  // To pass over these would send the orders to another place than the AWS tools do.
  const bool elsewhere =
      !profile.Setting("services").empty() ||
      Lower(FirstOf({Variable({"AWS_USE_FIPS_ENDPOINT"}), profile.Setting("use_fips_endpoint")})) ==
          "true";
  if (place.endpoint.empty() && elsewhere) {
    return InvalidArgument(
        "endpoint", "a URL",
        "the settings `services` and `use_fips_endpoint` are not followed: say --endpoint");
  }
  place.endpoint =
      FirstOf({place.endpoint, profile.Setting("endpoint_url"),
               fmt::format("https://dynamodb.{}.{}", place.region, DomainOf(place.region))});
  if (const Result<std::string> host = fetch::ParseHost(place.endpoint, "endpoint"); !host.ok()) {
    return host.error();
  }
  place.ca_bundle = FirstOf({Variable({"AWS_CA_BUNDLE"}), profile.Setting("ca_bundle")});
  return place;
}

}  // namespace holdfast::aws
