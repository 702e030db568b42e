//! The limits that a binding sets on `secret_id`s. They can only narrow those of the AppRole: Vault refuses the rest.

use std::net::IpAddr;
use std::sync::Arc;

/// The limits of a binding.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SecretIdLimits {
    /// In seconds.
    pub ttl: Option<u32>,
    pub num_uses: Option<u32>,
    /// Who may log in with the `secret_id`. Empty: anyone that the AppRole allows.
    pub cidrs: Vec<Cidr>,
    /// Who may use the Vault token of that login.
    pub token_cidrs: Vec<Cidr>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cidr {
    /// The addresses in the pod's status.
    Pod,
    Block(Arc<str>),
}

/// The limits of one `secret_id`, as Vault gets them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestedLimits {
    /// In seconds.
    pub ttl: Option<u32>,
    pub num_uses: Option<u32>,
    pub cidrs: Vec<String>,
    pub token_cidrs: Vec<String>,
}

impl SecretIdLimits {
    /// The limits for a pod with these addresses.
    pub fn for_pod(&self, addresses: &[IpAddr]) -> RequestedLimits {
        let blocks = |cidrs: &[Cidr]| {
            let of = |cidr: &Cidr| match cidr {
                Cidr::Pod => addresses.iter().map(own_block).collect(),
                Cidr::Block(block) => vec![block.to_string()],
            };
            cidrs.iter().flat_map(of).collect()
        };

        RequestedLimits {
            ttl: self.ttl,
            num_uses: self.num_uses,
            cidrs: blocks(&self.cidrs),
            token_cidrs: blocks(&self.token_cidrs),
        }
    }
}

impl RequestedLimits {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// What to do if Vault finds these CIDRs outside of the AppRole's.
    pub fn cidr_remedy(&self) -> &'static str {
        let is_dual_stack = |cidrs: &[String]| {
            let is_v6 = |cidr: &String| cidr.contains(':');
            cidrs.iter().any(is_v6) && !cidrs.iter().all(is_v6)
        };
        if is_dual_stack(&self.cidrs) || is_dual_stack(&self.token_cidrs) {
            "the binding's CIDRs are IPv4 and IPv6, as `pod` is for a dual-stack pod: add a block of each family to the \
             AppRole's secret_id_bound_cidrs and token_bound_cidrs, or replace `pod` in the binding with a block"
        } else {
            "the binding's cidrs must be within the AppRole's secret_id_bound_cidrs, and its tokenCIDRs within \
             token_bound_cidrs: widen the AppRole's CIDRs, or change the binding"
        }
    }
}

impl Cidr {
    /// Reads `pod`, or an address with the length of its prefix.
    pub fn parse(text: &str) -> Option<Self> {
        if text == "pod" {
            return Some(Self::Pod);
        }

        let (address, length) = text.split_once('/')?;
        let address: IpAddr = address.parse().ok()?;
        let is_number = length.bytes().all(|byte| byte.is_ascii_digit());
        let length: u8 = length.parse().ok().filter(|_| is_number)?;
        (length <= bits(&address)).then(|| Self::Block(text.into()))
    }
}

fn bits(address: &IpAddr) -> u8 {
    if address.is_ipv4() { 32 } else { 128 }
}

/// The block that contains only this address.
fn own_block(address: &IpAddr) -> String {
    format!("{address}/{}", bits(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pod_stands_for_its_addresses() {
        let limits = SecretIdLimits {
            ttl: Some(300),
            num_uses: Some(1),
            cidrs: vec![Cidr::Pod],
            token_cidrs: vec![Cidr::parse("10.0.0.0/8").unwrap(), Cidr::Pod],
        };

        let requested = limits.for_pod(&["10.1.2.3".parse().unwrap(), "fd00::1".parse().unwrap()]);
        assert_eq!(requested.cidrs, ["10.1.2.3/32", "fd00::1/128"]);
        assert_eq!(requested.token_cidrs, ["10.0.0.0/8", "10.1.2.3/32", "fd00::1/128"]);
        assert_eq!((requested.ttl, requested.num_uses), (Some(300), Some(1)));
        assert!(!requested.is_empty() && SecretIdLimits::default().for_pod(&[]).is_empty());
    }

    #[test]
    fn only_cidrs_are_read() {
        for text in ["pod", "10.0.0.0/8", "0.0.0.0/0", "fd00::/8", "10.1.2.3/32"] {
            assert!(Cidr::parse(text).is_some(), "{text}");
        }

        for text in ["", "Pod", "10.0.0.1", "10.0.0.0/33", "10.0.0.0/+8", "fd00::/129", "10.0.0/8", "a/8", "10.0.0.0/"]
        {
            assert_eq!(Cidr::parse(text), None, "{text}");
        }
    }
}
