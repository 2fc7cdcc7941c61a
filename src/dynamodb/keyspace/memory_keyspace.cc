// Implements Keyspace in memory, as an immutable search tree.
#include "dynamodb/keyspace/memory_keyspace.h"

#include <filesystem>
#include <functional>
#include <mutex>
#include <system_error>

#include "common/base/errors.h"
#include "dynamodb/keyspace/rocks_keyspace.h"

namespace holdfast::keyspace {
namespace {

// The tree is a persistent treap. A write builds a new tree that shares all but a few nodes with
// the old one. A view is therefore just a pointer and needs no lock, and nodes are freed once no
// view refers to them. A node's priority is the hash of its key, which keeps the tree shallow.
struct Entry {
  std::string key;
  std::string value;
  std::size_t priority = 0;
};
struct Node;
using Tree = std::shared_ptr<const Node>;
struct Node {
  std::shared_ptr<const Entry> entry;
  Tree left;
  Tree right;
};

Tree MakeTree(std::shared_ptr<const Entry> entry, Tree left, Tree right) {
  return std::make_shared<const Node>(Node{std::move(entry), std::move(left), std::move(right)});
}

// Splits the tree into the keys below `key` and the rest.
std::pair<Tree, Tree> Split(const Tree& tree, std::string_view key) {
  if (tree == nullptr) {
    return {};
  }
  if (tree->entry->key < key) {
    auto [left, right] = Split(tree->right, key);
    return {MakeTree(tree->entry, tree->left, std::move(left)), std::move(right)};
  }
  auto [left, right] = Split(tree->left, key);
  return {std::move(left), MakeTree(tree->entry, std::move(right), tree->right)};
}

// Concatenates two trees. All keys of `left` must be less than those of `right`.
Tree Join(const Tree& left, const Tree& right) {
  if (left == nullptr || right == nullptr) {
    return left == nullptr ? right : left;
  }
  return left->entry->priority > right->entry->priority
             ? MakeTree(left->entry, left->left, Join(left->right, right))
             : MakeTree(right->entry, Join(left, right->left), right->right);
}

// Returns the tree with `middle` in place of all keys in [begin, end).
Tree Replace(const Tree& tree, std::string_view begin, std::string_view end, const Tree& middle) {
  const auto [left, others] = Split(tree, begin);
  return Join(Join(left, middle), Split(others, end).second);
}

Tree Apply(const Tree& tree, const Change& change) {
  Tree leaf;
  if (change.value) {
    const std::size_t priority = std::hash<std::string>()(change.key);
    leaf =
        MakeTree(std::make_shared<const Entry>(Entry{change.key, *change.value, priority}), {}, {});
  }
  return Replace(tree, change.key, change.key + '\0', leaf);
}

std::optional<std::string> Find(const Tree& tree, std::string_view key) {
  for (const Node* node = tree.get(); node != nullptr;) {
    const int order = key.compare(node->entry->key);
    if (order == 0) {
      return node->entry->value;
    }
    node = (order < 0 ? node->left : node->right).get();
  }
  return std::nullopt;
}

class MemoryCursor final : public Cursor {
 public:
  explicit MemoryCursor(Tree tree) : tree_(std::move(tree)) {}

  void SeekAtLeast(std::string_view key) override { Seek(key, &Node::left); }
  void SeekBelow(std::string_view key) override { Seek(key, &Node::right); }
  void Next() override { Move(&Node::right, &Node::left); }
  void Previous() override { Move(&Node::left, &Node::right); }
  bool valid() const override { return !path_.empty(); }
  std::string_view key() const override { return path_.back()->entry->key; }
  std::string_view value() const override { return path_.back()->entry->value; }
  Status status() const override { return {}; }

 private:
  using Side = Tree Node::*;

  // Descends to the gap before `key`, then returns to the last node at which the search turned to
  // `side`.
  void Seek(std::string_view key, Side side) {
    path_.clear();
    std::size_t found = 0;
    for (const Node* node = tree_.get(); node != nullptr;) {
      path_.push_back(node);
      const Side next = node->entry->key < key ? &Node::right : &Node::left;
      found = next == side ? path_.size() : found;
      node = (node->*next).get();
    }
    path_.resize(found);
  }

  // Moves to the in-order neighbor on the side `ahead`. That is the nearest node of the subtree on
  // that side, or else the first ancestor that has the current node on its other side.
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
  std::vector<const Node*> path_;  // from the root to the current node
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

// Copies in batches, so that a large keyspace is never in memory twice.
Status CopyAll(Keyspace& target, const View& source) {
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
  std::unique_ptr<View> NewView() const override { return std::make_unique<MemoryView>(tree()); }

  Status Write(const std::vector<Change>& changes) override {
    Tree changed = tree();
    for (const Change& change : changes) {
      changed = Apply(changed, change);
    }
    Install(std::move(changed));
    return {};
  }
  Status RemoveRange(std::string_view begin, std::string_view end) override {
    if (begin < end) {
      Install(Replace(tree(), begin, end, {}));
    }
    return {};
  }
  Status Recover() override { return {}; }

  // Fills a temporary RocksDB keyspace and copies that, because its CopyTo is atomic.
  Status CopyTo(const std::string& folder) const override {
    std::error_code ignored;
    if (std::filesystem::exists(folder, ignored)) {
      return AlreadyExistsError(folder + " exists");
    }
    // The temporary folder is a sibling of the target and has a unique name.
    std::string staging = std::filesystem::path(folder + "/").parent_path().string() + ".XXXXXX";
    if (mkdtemp(staging.data()) == nullptr) {
      return IoError(folder + ": " + std::generic_category().message(errno));
    }
    const Status copied = [&]() -> Status {
      const auto target = OpenRocksKeyspace(staging, {});
      if (!target) {
        return target.error();
      }
      const Status written_all = CopyAll(**target, *NewView());
      return written_all ? (*target)->CopyTo(folder) : written_all;
    }();
    std::filesystem::remove_all(staging, ignored);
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
    tree_.swap(tree);  // The old tree is freed after the lock is released.
  }

  mutable std::mutex mutex_;  // guards only the pointer `tree_`
  Tree tree_;
};

}  // namespace

std::unique_ptr<Keyspace> MakeMemoryKeyspace() {
  return std::make_unique<MemoryKeyspace>();
}

}  // namespace holdfast::keyspace
