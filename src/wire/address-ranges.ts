/** Which IP addresses only this machine, or only a private network, can reach. A wildcard address is neither. */
import { BlockList, isIP } from "node:net";

function isInAny(host: string, subnets: readonly string[]): boolean {
  const familyOf = (address: string): "ipv4" | "ipv6" => (isIP(address) === 6 ? "ipv6" : "ipv4");
  const list = new BlockList();
  for (const subnet of subnets) {
    const [network, prefix] = subnet.split("/") as [string, string];
    list.addSubnet(network, Number(prefix), familyOf(network));
  }
  const address = host.replace(/%.*/, "");
  return isIP(address) !== 0 && list.check(address, familyOf(address));
}

export function isLoopback(host: string): boolean {
  return isInAny(host, ["127.0.0.0/8", "::1/128"]);
}

/** Loopback, RFC 1918, the shared range of RFC 6598 that overlay networks use, unique local and link-local. */
export function isPrivate(host: string): boolean {
  const ipv4 = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16"];
  return isLoopback(host) || isInAny(host, [...ipv4, "fc00::/7", "fe80::/10"]);
}
