// What is known of versions of etcd: which faults can touch a log that relies on revisions. Pure.
#pragma once

#include <string>

namespace holdfast::etcd {

struct Usage {
  bool authentication = false;  // this node logs in
  bool single_member = false;   // as far as its endpoints tell
};

// Why this version cannot be used, or empty: a fault that makes members differ, or loses what was
// committed, which the guards of the log cannot notice.
std::string WhyRefused(const std::string& version, const Usage& usage);
// The faults that Holdfast notices or works around, and what to use instead, or empty.
std::string AdviceOn(const std::string& version, const Usage& usage);

}  // namespace holdfast::etcd
