// Outcomes, resolutions, events and views as one line of text each, with short names for ids.
// Scenarios compare these lines, and a checker that objects prints them. No text carries more than
// the numbers of one run, so equal runs give equal text.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "common/base/id.h"
#include "common/base/time.h"
#include "service/core/event.h"
#include "service/core/outcome.h"
#include "service/core/view.h"

namespace holdfast::check {

// "$L1", "$S1": lease and session ids in the order in which they are first printed.
class Names {
 public:
  std::string Lease(const Id128& id) { return NameOf(id, 'L', leases_); }
  std::string Session(const Id128& id) { return NameOf(id, 'S', sessions_); }
  // The id that has this name; zero if none has.
  Id128 Find(std::string_view name) const;

 private:
  std::string NameOf(const Id128& id, char letter, int& count);

  std::map<Id128, std::string> names_;
  int leases_ = 0;
  int sessions_ = 0;
};

// "1.5s", without trailing zeros.
std::string Text(Duration duration);
std::string Text(const core::Outcome& outcome, Names& names);
std::string Text(const core::Event& event);
std::string Text(const core::View& view);
// The word that such a text begins with, and the cause, if there is one: "ENDED EXPIRED".
std::string KindOf(const std::string& text);

}  // namespace holdfast::check
