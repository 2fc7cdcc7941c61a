// Responds to the searches of operators. It has no state of its own, and only reads the other
// parts.
//
// A search runs between two batches, so its work is bounded: it walks an index that is already in
// the requested order, and returns a cursor when the page is full or it has examined
// kEntriesExaminedMax entries. An entry that exists and keeps its place from the first page to the
// last is listed exactly once, even if each page comes from another node. Others may be missed or
// repeated.
#pragma once

#include "service/core/context.h"
#include "service/core/inspection/messages.h"
#include "service/core/locks/locks.h"
#include "service/core/view.h"

namespace holdfast::core {

class Inspection {
 public:
  // All arguments must outlive this object.
  Inspection(const Namespaces& namespaces, const Sessions& sessions, const Locks& locks)
      : namespaces_(namespaces), sessions_(sessions), locks_(locks) {}

  // Each returns a PageView, or NoSuchNamespace.
  View Answer(const Look& look, const SearchLocks& query) const;
  View Answer(const Look& look, const ListWaits& query) const;
  View Answer(const Look& look, const ListSessions& query) const;

 private:
  class LockScan;

  const Namespaces& namespaces_;
  const Sessions& sessions_;
  const Locks& locks_;
};

}  // namespace holdfast::core
