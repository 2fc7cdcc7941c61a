// The known bugs of etcd versions that can affect a log which relies on revisions. These functions
// are pure.
#pragma once

#include <string>

namespace holdfast::etcd {

struct Usage {
  bool authentication = false;  // Whether this node logs in.
  bool single_member = false;   // As far as the configured endpoints show.
};

// Returns why this version cannot be used, or an empty text. A version is refused for a bug that
// makes members diverge or loses committed data, which the log's own checks cannot notice.
std::string WhyRefused(const std::string& version, const Usage& usage);
// Returns the bugs that Holdfast notices or works around and the version to use instead, or an
// empty text.
std::string AdviceOn(const std::string& version, const Usage& usage);

}  // namespace holdfast::etcd
