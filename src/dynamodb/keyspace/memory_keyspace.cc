#include "dynamodb/keyspace/memory_keyspace.h"

#include <filesystem>
#include <functional>
#include <mutex>
#include <system_error>

#include "common/base/errors.h"
#include "dynamodb/keyspace/rocks_keyspace.h"

namespace holdfast::keyspace {
namespace {

// A tree that nobody changes: a write makes a new one, which shares all but a few nodes with the
// old one. So a view is a pointer, and reads it without a lock, and what no view sees any more is
// gone. Each node is above those of lower rank (a treap): ranks are hashes, which keeps the tree
// shallow.
struct Entry {
  std::string key;
  std::string value;
  std::size_t rank = 0;
};
struct Node;
using Tree = std::shared_ptr<const Node>;
struct Node {
  std::shared_ptr<const Entry> entry;
  Tree below;
  Tree above;
};

Tree MakeTree(std::shared_ptr<const Entry> entry, Tree below, Tree above) {
  return std::make_shared<const Node>(Node{std::move(entry), std::move(below), std::move(above)});
}

// Into the keys below `key`, and the others.
std::pair<Tree, Tree> Split(const Tree& tree, std::string_view key) {
  if (tree == nullptr) {
    return {};
  }
  if (tree->entry->key < key) {
    auto [below, above] = Split(tree->above, key);
    return {MakeTree(tree->entry, tree->below, std::move(below)), std::move(above)};
  }
  auto [below, above] = Split(tree->below, key);
  return {std::move(below), MakeTree(tree->entry, std::move(above), tree->above)};
}

// All keys of `below` are less than those of `above`.
Tree Join(const Tree& below, const Tree& above) {
  if (below == nullptr || above == nullptr) {
    return below == nullptr ? above : below;
  }
  return below->entry->rank > above->entry->rank
             ? MakeTree(below->entry, below->below, Join(below->above, above))
             : MakeTree(above->entry, Join(below, above->below), above->above);
}

// With `middle` in place of all keys in [begin, end).
Tree Replace(const Tree& tree, std::string_view begin, std::string_view end, const Tree& middle) {
  const auto [below, others] = Split(tree, begin);
  return Join(Join(below, middle), Split(others, end).second);
}

Tree Apply(const Tree& tree, const Change& change) {
  Tree leaf;
  if (change.value) {
    const std::size_t rank = std::hash<std::string>()(change.key);
    leaf = MakeTree(std::make_shared<const Entry>(Entry{change.key, *change.value, rank}), {}, {});
  }
  return Replace(tree, change.key, change.key + '\0', leaf);
}

std::optional<std::string> Find(const Tree& tree, std::string_view key) {
  for (const Node* node = tree.get(); node != nullptr;) {
    const int order = key.compare(node->entry->key);
    if (order == 0) {
      return node->entry->value;
    }
    node = (order < 0 ? node->below : node->above).get();
  }
  return std::nullopt;
}

class MemoryCursor final : public Cursor {
 public:
  explicit MemoryCursor(Tree tree) : tree_(std::move(tree)) {}

  void SeekAtLeast(std::string_view key) override { Seek(key, &Node::below); }
  void SeekBelow(std::string_view key) override { Seek(key, &Node::above); }
  void Next() override { Move(&Node::above, &Node::below); }
  void Previous() override { Move(&Node::below, &Node::above); }
  bool valid() const override { return !path_.empty(); }
  std::string_view key() const override { return path_.back()->entry->key; }
  std::string_view value() const override { return path_.back()->entry->value; }
  Status status() const override { return {}; }

 private:
  using Side = Tree Node::*;

  // To the gap before `key`, then to the last node on the way from which the way went to `side`.
  void Seek(std::string_view key, Side side) {
    path_.clear();
    std::size_t found = 0;
    for (const Node* node = tree_.get(); node != nullptr;) {
      path_.push_back(node);
      const Side next = node->entry->key < key ? &Node::above : &Node::below;
      found = next == side ? path_.size() : found;
      node = (node->*next).get();
    }
    path_.resize(found);
  }

  // To the neighbour on the side `ahead`: the nearest node of the tree there, or else the first
  // node upwards that has this one on its other side.
  void Move(Side ahead, Side back) {
    const Node* node = (path_.back()->*ahead).get();
    if (node != nullptr) {
      for (; node != nullptr; node = (node->*back).get()) {
        path_.push_back(node);
      }
      return;
    }
    do {
      node = path_.back();
      path_.pop_back();
    } while (!path_.empty() && (path_.back()->*ahead).get() == node);
  }

  Tree tree_;
  std::vector<const Node*> path_;  // from the root to where it rests
};

class MemoryView final : public View {
 public:
  explicit MemoryView(Tree tree) : tree_(std::move(tree)) {}

  Result<std::optional<std::string>> Get(std::string_view key) const override {
    return Find(tree_, key);
  }
  std::unique_ptr<Cursor> NewCursor() const override {
    return std::make_unique<MemoryCursor>(tree_);
  }

 private:
  const Tree tree_;
};

// In batches, so that a large keyspace is never twice in memory.
Status Fill(Keyspace& target, const View& source) {
  constexpr std::size_t kBatchBytes = std::size_t{4} << 20U;
  std::vector<Change> batch;
  std::size_t bytes = 0;
  const auto cursor = source.NewCursor();
  for (cursor->SeekAtLeast(""); cursor->valid(); cursor->Next()) {
    batch.push_back({std::string(cursor->key()), std::string(cursor->value())});
    bytes += cursor->key().size() + cursor->value().size();
    if (bytes >= kBatchBytes) {
      if (const Status written = target.Write(batch); !written) {
        return written;
      }
      batch.clear();
      bytes = 0;
    }
  }
  return target.Write(batch);
}

class MemoryKeyspace final : public Keyspace {
 public:
  Result<std::optional<std::string>> Get(std::string_view key) const override {
    return Find(tree(), key);
  }
  std::unique_ptr<View> Look() const override { return std::make_unique<MemoryView>(tree()); }

  Status Write(const std::vector<Change>& changes) override {
    Tree changed = tree();
    for (const Change& change : changes) {
      changed = Apply(changed, change);
    }
    Install(std::move(changed));
    return {};
  }
  Status Remove(std::string_view begin, std::string_view end) override {
    if (begin < end) {
      Install(Replace(tree(), begin, end, {}));
    }
    return {};
  }
  Status Recover() override { return {}; }

  // The copy of a copy: a keyspace on disk knows how to appear at once and whole.
  Status CopyTo(const std::string& folder) const override {
    std::error_code ignored;
    if (std::filesystem::exists(folder, ignored)) {
      return AlreadyExistsError(folder + " exists");
    }
    // Beside it, under a name that nobody else has.
    std::string draft = std::filesystem::path(folder + "/").parent_path().string() + ".XXXXXX";
    if (mkdtemp(draft.data()) == nullptr) {
      return IoError(folder + ": " + std::generic_category().message(errno));
    }
    const Status copied = [&]() -> Status {
      const auto target = OpenRocksKeyspace(draft, {});
      if (!target) {
        return target.error();
      }
      const Status filled = Fill(**target, *Look());
      return filled ? (*target)->CopyTo(folder) : filled;
    }();
    std::filesystem::remove_all(draft, ignored);
    return copied;
  }
  std::uint64_t DiskBytes() const override { return 0; }

 private:
  Tree tree() const {
    const std::lock_guard lock(mutex_);
    return tree_;
  }
  void Install(Tree tree) {
    const std::lock_guard lock(mutex_);
    tree_.swap(tree);  // the old one goes after the lock
  }

  mutable std::mutex mutex_;  // of the pointer alone
  Tree tree_;
};

}  // namespace

std::unique_ptr<Keyspace> MakeMemoryKeyspace() {
  return std::make_unique<MemoryKeyspace>();
}

}  // namespace holdfast::keyspace
