// This program prints a secret from Vault. It uses the token from the init container, and renews it.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/hashicorp/vault/api"
)

func main() {
	client, err := connect(cmp.Or(os.Getenv("CREDENTIALS_PATH"), "/var/run/secrets/boostport.com"))
	if err != nil {
		log.Fatal(err)
	}
	secret, err := client.KVv2("secret").Get(context.Background(), "sample")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(secret.Data["message"])

	go func() { log.Fatal(renewToken(client)) }()
	select {} // Your application does its work here.
}

func connect(dir string) (*api.Client, error) {
	content, err := os.ReadFile(dir + "/vault-token")
	if err != nil {
		return nil, err
	}
	var token struct{ ClientToken, VaultAddr string }
	if err := json.Unmarshal(content, &token); err != nil {
		return nil, err
	}
	config := api.DefaultConfig()
	config.Address = token.VaultAddr
	if _, err := os.Stat(dir + "/ca.crt"); err == nil {
		if err := config.ConfigureTLS(&api.TLSConfig{CACert: dir + "/ca.crt"}); err != nil {
			return nil, err
		}
	}
	client, err := api.NewClient(config)
	if err == nil {
		client.SetToken(token.ClientToken)
	}
	return client, err
}

// renewToken returns when Vault refuses to renew the token. api.LifetimeWatcher would return only when the lease ends.
func renewToken(client *api.Client) error {
	for {
		delay := 5 * time.Second
		if secret, err := client.Auth().Token().RenewSelf(0); err == nil {
			// Do not use the lease in vault-token: it is out of date after a restart.
			delay = max(time.Duration(secret.Auth.LeaseDuration)*time.Second/2, time.Second)
		} else if refused, ok := errors.AsType[*api.ResponseError](err); ok && (refused.StatusCode == 400 || refused.StatusCode == 403) {
			return err
		} else {
			log.Printf("The token is not renewed yet: %v", err)
		}
		time.Sleep(delay)
	}
}
