// The rules of client_history.h, one function each. A verdict gets what is broken and how much was
// looked at.
#pragma once

#include <string>

#include "tools/check/client_book.h"
#include "tools/check/client_history.h"

namespace holdfast::check {

// Adds to the verdict, within its limit.
class Findings {
 public:
  Findings(const ClientBook& book, ClientVerdict& verdict) : book_(book), verdict_(verdict) {}

  void Checked(ClientRule rule, std::uint64_t count = 1) {
    verdict_.rules[static_cast<std::size_t>(rule)].checked += count;
  }
  // The first operation says where and when.
  void Violated(ClientRule rule, std::string text, std::vector<std::size_t> ops);
  ClientVerdict& verdict() { return verdict_; }

 private:
  const ClientBook& book_;
  ClientVerdict& verdict_;
};

// Returns the words by which a violation names the lease.
std::string LeaseText(const LeaseEntry& lease);

void CheckOneHolder(const ClientBook& book, Findings& findings);        // I1
void CheckTokens(const ClientBook& book, Findings& findings);           // I2
void CheckProtected(const ClientBook& book, Findings& findings);        // I3
void CheckOldLeases(const ClientBook& book, Findings& findings);        // I4
void CheckRequests(const ClientBook& book, Findings& findings);         // I6
void CheckPromises(const ClientBook& book, Findings& findings);         // I7
void CheckClientDeadlines(const ClientBook& book, Findings& findings);  // I8
void CheckSessions(const ClientBook& book, Findings& findings);
void CheckElections(const ClientBook& book, Findings& findings);
void CheckLinearizable(const ClientBook& book, Findings& findings);

// Checks each grant by itself, for the rules mode and slot.
void CheckModes(const ClientBook& book, Findings& findings);
// Checks each grant against the holds beside it, for compatibility, limit, slot and fence.
void CheckSharedHolds(const ClientBook& book, Findings& findings);
// Checks each generation against the grants before it, for the rule fence.
void CheckGenerations(const ClientBook& book, Findings& findings);
void CheckOrder(const ClientBook& book, Findings& findings);

}  // namespace holdfast::check
