//! Adds the Namespaces to the bindings. They are watched only while a binding needs them, because that takes a
//! ClusterRole.

use std::sync::Arc;

use tokio::sync::watch;

use delivery::ports::RulesReceiver;
use domain::binding::Namespaces;
use kubernetes::client::Client;
use kubernetes::namespaces;

/// The rules of `files` with the current Namespaces, and the task that updates them.
pub(in crate::app) async fn add_to(
    mut files: RulesReceiver,
    kube: Client,
) -> (RulesReceiver, impl Future<Output = ()>) {
    let first = files.borrow_and_update().clone();
    // Listed before any pod is seen, so that none is refused for a moment. The watch reports an error.
    let listed = if first.needs_namespaces() { namespaces::list(&kube).await.ok() } else { None };
    let (known, mut current) = watch::channel(listed.unwrap_or_default().0);
    let (rules, receiver) = watch::channel(Arc::new((*first).clone().with_namespaces(current.borrow().clone())));
    let watching = watch_while_needed(files.clone(), kube, known);

    let combining = async move {
        loop {
            tokio::select! {
                Ok(()) = files.changed() => {}
                Ok(()) = current.changed() => {}
                else => return,
            }
            rules.send_replace(Arc::new((**files.borrow()).clone().with_namespaces(current.borrow().clone())));
        }
    };
    (receiver, async { _ = tokio::join!(watching, combining) })
}

async fn watch_while_needed(mut files: RulesReceiver, kube: Client, known: watch::Sender<Namespaces>) {
    while files.wait_for(|rules| rules.needs_namespaces()).await.is_ok() {
        tokio::select! {
            () = namespaces::run(&kube, &known) => {}
            is_closed = async { files.wait_for(|rules| !rules.needs_namespaces()).await.is_err() } => if is_closed { return },
        }
        known.send_replace(Namespaces::default());
    }
}
