// How every message is stored and shown. Include it only where messages are encoded or printed.
//
// Each part has, in fields.h of its folder, two functions for each of its messages:
//
//   Archive(a, x)  the fields in the order in which they are stored and sent. Once released, the
//                  list never changes, and a change of meaning needs a new feature level. A later
//                  field goes into ArchiveAdded(a, x, level), which lists all that were added up to
//                  that feature level (see AddedFieldsLevelOf in facts.h).
//   Show(s, x)     the same value for people and programs: the audit log, RESP replies, the journal
//                  inspector, scenarios and checkers all read it from here, under these names. `s`
//                  decides how a value looks, and has
//     s.Word(key, word)    the outcome, such as "GRANTED"
//     s(key, value)        text, a number, a duration, a time, a bool
//     s.IfAny(key, value)  the same, left out when it is empty, zero, false or no cause
//     s.Token(key, token)  a fencing token
//     s.Id(key, id)        a secret id, shown in full only to its owner: that of a "lease", a
//                          "session" or a "request"
//     s.Drawn(key, id)     in a command: what the id will be if it succeeds
//     s.Mark(key, id)      another caller's id, shown only as a fingerprint
//     s.Texts(key, entries), s.Inner(key, x), s.List(key, xs)
#pragma once

#include "service/core/central/fields.h"
#include "service/core/domains/fields.h"
#include "service/core/identities/fields.h"
#include "service/core/inspection/fields.h"
#include "service/core/keys/fields.h"
#include "service/core/kubernetes/fields.h"
#include "service/core/locks/fields.h"
#include "service/core/log/fields.h"
#include "service/core/namespaces/fields.h"
#include "service/core/quota/fields.h"
#include "service/core/recovery/fields.h"
#include "service/core/runs/fields.h"
#include "service/core/sessions/fields.h"
