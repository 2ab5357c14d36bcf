import { expect } from "chai";
import { describe, it } from "mocha";
import { StartError } from "../../../../src/base/errors/balsa-error.ts";
import { interfaceIps } from "../../../../src/cluster/host/interfaces.ts";

describe("the addresses of this machine", () => {
  it("name the cause and AF_NETLINK if they cannot be listed", () => {
    const forbidden = (): never => {
      throw new Error("uv_interface_addresses returned Unknown system error 97");
    };
    expect(() => interfaceIps(forbidden)).to.throw(StartError, /system error 97.*AF_NETLINK.*set http/);
  });
});
