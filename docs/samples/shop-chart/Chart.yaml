# A web server with a migration and a canary:
#
#   marea apply -f docs/samples/shop-chart --name shop --wait
#   marea apply -f docs/samples/shop-chart --name shop --set version=2
#   marea wait shop --for canary && marea approve shop --wait
apiVersion: v2
name: shop
version: 1.0.0
