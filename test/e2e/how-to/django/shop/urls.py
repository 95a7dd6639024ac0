from django.conf import settings
from django.http import JsonResponse
from django.urls import path
from django.views.static import serve

from .models import Product


def products(request):
    if request.method == "POST":
        Product.objects.create(photo=request.FILES["photo"])
    return JsonResponse(list(Product.objects.order_by("id").values()), safe=False)


urlpatterns = [
    path("", products),
    path("uploads/<path:path>", serve, {"document_root": settings.MEDIA_ROOT}),
]
