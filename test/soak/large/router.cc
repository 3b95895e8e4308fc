// The network of the large soak: it carries IPv4 packets between TUN devices, late or not at all. Linux's own netem
// would do, but many virtual machines lack it. TCP is the kernel's, so it retransmits and backs off as on a real link.
//
// Usage: router HOSTS. Each host gets a device "wire", and the address that ends in its index + 1. The last host is in
// the caller's network namespace. Each other gets a new one, which ends with the router and its users. The router
// prints the path of each namespace, and then "listening on".
// A line "FROM TO DELAY_US LOSS ONLY_NEW" on stdin sets one direction of a link. LOSS is from 0 to 1. If ONLY_NEW is 1,
// the link carries only the TCP connections that begin after this line.
//
// Invariants:
// - A packet leaves only through one of these devices.
// - Each direction keeps its order, carries 1 Gbit/s, and drops what would have to queue for over 50 ms.
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <set>
#include <vector>

namespace {

constexpr long ns_per_byte = 8;
constexpr long queue_ns_max = 50'000'000;
// After virtio's header of 10 bytes, the last byte of the destination address.
constexpr int ip_at = 10;
constexpr int host_at = ip_at + 19;

struct Packet {
  long due_ns;
  std::vector<unsigned char> bytes;
};

struct Way {
  long delay_ns = 0;
  double loss = 0;
  bool only_new = false;
  // Of each connection that began while only_new was set: both ports.
  std::set<std::uint32_t> begun;
  long free_ns = 0;
  std::deque<Packet> packets;
};

constexpr int hosts_max = 8;
int hosts;
Way ways[hosts_max][hosts_max];
// The devices, and then stdin.
pollfd inputs[hosts_max + 1];

int check(int result, const char* what) {
  if (result >= 0) return result;
  std::perror(what);
  std::exit(1);
}

long now_ns() {
  return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// With segmentation offload, one read has up to 64 KiB. That saves most of the processor time, and makes losses bursts.
int open_device() {
  const int device = check(open("/dev/net/tun", O_RDWR | O_NONBLOCK), "/dev/net/tun");
  ifreq request{};
  std::strcpy(request.ifr_name, "wire");
  request.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR;
  check(ioctl(device, TUNSETIFF, &request), "TUNSETIFF");
  check(ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4), "TUNSETOFFLOAD");
  return device;
}

bool is_new(Way& way, const unsigned char* ip) {
  constexpr int flags_at = 13, syn = 2;
  const unsigned char* tcp = ip + 4 * (ip[0] & 15);
  std::uint32_t ports;
  std::memcpy(&ports, tcp, sizeof ports);
  if ((tcp[flags_at] & syn) != 0) way.begun.insert(ports);
  return way.begun.count(ports) != 0;
}

void receive(int from) {
  static unsigned char bytes[ip_at + 65536];
  for (long size; (size = read(inputs[from].fd, bytes, sizeof bytes)) > host_at;) {
    const int to = bytes[host_at] - 1;
    if (bytes[ip_at] >> 4 != 4 || to < 0 || to >= hosts) continue;
    Way& way = ways[from][to];
    if (way.only_new && !is_new(way, bytes + ip_at)) continue;
    const long now = now_ns();
    if (drand48() < way.loss || way.free_ns > now + queue_ns_max) continue;
    way.free_ns = std::max(way.free_ns, now) + size * ns_per_byte;
    way.packets.push_back({way.free_ns + way.delay_ns, {bytes, bytes + size}});
  }
}

// Returns the time until the next packet is due, or half a second.
long deliver() {
  long next_ns = now_ns() + 500'000'000;
  for (int from = 0; from < hosts; from += 1) {
    for (int to = 0; to < hosts; to += 1) {
      auto& packets = ways[from][to].packets;
      for (; !packets.empty() && packets.front().due_ns <= now_ns(); packets.pop_front()) {
        check(write(inputs[to].fd, packets.front().bytes.data(), packets.front().bytes.size()), "write");
      }
      if (!packets.empty()) next_ns = std::min(next_ns, packets.front().due_ns);
    }
  }
  return std::max(0L, next_ns - now_ns());
}

// Returns false at the end of stdin, which means that the soak has ended.
bool obey() {
  int from, to, only_new;
  long delay_us;
  double loss;
  if (std::scanf("%d %d %ld %lf %d%*c", &from, &to, &delay_us, &loss, &only_new) != 5) return false;
  if (std::min(from, to) < 0 || std::max(from, to) >= hosts) return false;
  ways[from][to].delay_ns = delay_us * 1000;
  ways[from][to].loss = loss;
  ways[from][to].only_new = only_new != 0;
  ways[from][to].begun.clear();
  return true;
}

}  // namespace

int main(int count, char** arguments) {
  hosts = count == 2 ? std::atoi(arguments[1]) : 0;
  if (hosts < 2 || hosts > hosts_max) return 2;
  int namespaces[hosts_max];
  for (int host = hosts - 1; host >= 0; host -= 1) {
    if (host < hosts - 1) check(unshare(CLONE_NEWNET), "unshare");
    namespaces[host] = check(open("/proc/self/ns/net", O_RDONLY), "/proc/self/ns/net");
    inputs[host] = {open_device(), POLLIN, 0};
  }
  for (int host = 0; host < hosts; host += 1) std::printf("/proc/%d/fd/%d\n", getpid(), namespaces[host]);
  std::puts("listening on");
  std::fflush(stdout);

  // A buffer would hide waiting lines from ppoll.
  std::setbuf(stdin, nullptr);
  inputs[hosts] = {STDIN_FILENO, POLLIN, 0};
  for (;;) {
    const timespec wait{0, deliver()};
    check(ppoll(inputs, hosts + 1, &wait, nullptr), "ppoll");
    if (inputs[hosts].revents != 0 && !obey()) return 0;
    for (int host = 0; host < hosts; host += 1) {
      if (inputs[host].revents != 0) receive(host);
    }
  }
}
